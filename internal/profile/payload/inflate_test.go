package payload_test

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// compress ends a block between any two parts.
func compress(format string, parts ...string) string {
	var out bytes.Buffer
	var w interface {
		io.WriteCloser
		Flush() error
	} = zlib.NewWriter(&out)
	if format == "gzip" {
		w = gzip.NewWriter(&out)
	}
	for i, part := range parts {
		if i > 0 {
			w.Flush()
		}
		w.Write([]byte(part))
	}
	w.Close()
	return out.String()
}

func decompress(t *testing.T, format, value string) (plain any, exhausted bool) {
	t.Helper()
	chains, err := payload.ParseDecoderChains([]string{format})
	if err != nil {
		t.Fatal(err)
	}
	budget := payload.NewBudget(t.Context(), 1<<20)
	plain = payload.NewReader(nil, budget).DecodeString(value, chains)
	return plain, budget.Exhausted()
}

func decompressWithStandardLibrary(format, value string) any {
	in, err := zlib.NewReader(strings.NewReader(value))
	if format == "gzip" {
		in, err = gzip.NewReader(strings.NewReader(value))
	}
	if err != nil {
		return payload.UnreadableValue{}
	}
	plain, err := io.ReadAll(in)
	if err != nil {
		return payload.UnreadableValue{}
	}
	return string(plain)
}

func TestInflate_ChargesBlocks(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"zlib", "gzip"} {
		for blocks, want := range map[int]bool{50: false, 200: true} {
			if _, got := decompress(t, format, compress(format, make([]string, blocks)...)); got != want {
				t.Errorf("%s with %d blocks: exhausted is %v, want %v", format, blocks, got, want)
			}
		}
	}
}

func TestInflate_AgreesWithStandardLibrary(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"zlib", "gzip"} {
		valid := compress(format, "a cart ", "with a cart in it")
		large := compress(format, fmt.Sprint(rand.New(rand.NewPCG(1, 2)).Perm(30_000)))
		values := []string{large, valid + valid, valid + "x"}
		for i := range len(valid) {
			values = append(values, valid[:i+1])
			for bit := range 8 {
				damaged := []byte(valid)
				damaged[i] ^= 1 << bit
				values = append(values, string(damaged))
			}
		}
		for _, value := range values {
			got, _ := decompress(t, format, value)
			if want := decompressWithStandardLibrary(format, value); got != want {
				t.Errorf("%s %.80x: got %.80q, want %.80q", format, value, got, want)
			}
		}
	}
}
