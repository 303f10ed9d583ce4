package spool_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hydrastore/hydrastore/internal/spool"
)

func TestFile_IsReadTwiceAndLeavesNothing(t *testing.T) {
	t.Parallel()
	dir, want := t.TempDir(), bytes.Repeat([]byte("a session id "), 50_000)
	f, err := spool.New(dir, func(w io.Writer) error {
		_, err := w.Write(want)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d bytes and %v, want the %d that were written", len(got), err, len(want))
		}
	}
	if stored := f.StoredBytes(t); len(stored) < len(want) || bytes.Contains(stored, []byte("session")) {
		t.Errorf("the file has %d bytes for a stream of %d, or holds plaintext", len(stored), len(want))
	}
	f.Close()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the directory holds %v, %v; want nothing", left, err)
	}
}

func TestNew_TellsErrorsOfTheDiskFromThoseOfTheSource(t *testing.T) {
	t.Parallel()
	fail := func(io.Writer) error { return io.ErrUnexpectedEOF }
	if _, err := spool.New(t.TempDir(), fail); !errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, spool.ErrDisk) {
		t.Errorf("a failed source: %v, want its error", err)
	}
	if _, err := spool.New(filepath.Join(t.TempDir(), "missing"), fail); !errors.Is(err, spool.ErrDisk) {
		t.Errorf("a missing directory: %v, want ErrDisk", err)
	}
}
