package block_test

import (
	"bytes"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/block"
)

// zeros is a record of that many bytes.
type zeros int

func (z zeros) SizeVT() int                                { return int(z) }
func (z zeros) MarshalToSizedBufferVT([]byte) (int, error) { return int(z), nil }

func TestWriter_WritesOnlyReadableBlocks(t *testing.T) {
	t.Parallel()
	const largest = 9<<20 - 4 // its length takes four bytes
	for size, want := range map[zeros]bool{largest: true, largest + 1: false} {
		var snapshot bytes.Buffer
		w := block.NewWriter(&snapshot)
		w.Write(1, size)
		_, writeErr := w.Close()
		readErr := block.Read(&snapshot, func(block.RecordKind, []byte) error { return nil })
		if (writeErr == nil) != want || (readErr == nil) != want {
			t.Errorf("a record of %d bytes: got %v from Close, and %v from Read", size, writeErr, readErr)
		}
	}
}
