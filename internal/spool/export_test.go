package spool

import (
	"io"
	"math"
	"testing"
)

// StoredBytes returns what the disk holds.
func (f *File) StoredBytes(t *testing.T) []byte {
	t.Helper()
	stored, err := io.ReadAll(io.NewSectionReader(f.file, 0, math.MaxInt64))
	if err != nil {
		t.Fatal(err)
	}
	return stored
}
