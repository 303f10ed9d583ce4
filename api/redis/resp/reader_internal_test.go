package resp

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// readAll returns the commands that a reader finds, and the error that ended it.
func readAll(t *testing.T, from io.Reader) (all []string, err error) {
	reserved := 0
	r := Reader{In: bufio.NewReaderSize(from, BufferSize), MaxBytes: 64 << 10, Authenticated: true}
	r.Reserve = func(n int) bool { reserved += n; return true }
	for {
		f, err := r.Next()
		if f.Held != reserved || reserved > r.MaxBytes || len(strings.Join(f.Words, "")) > reserved {
			t.Errorf("%.100q holds %d bytes of %d reserved", f.Words, f.Held, reserved)
		}
		reserved = 0
		if err != nil {
			return all, err
		}
		all = append(all, fmt.Sprintf("%q", f.Words))
	}
}

// FuzzReader checks that packet boundaries do not matter, and that all memory is accounted for.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{
		"*1\r\n$4\r\nPING\r\n", "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*1\r\n$4\r\nPING\r\n",
		"PING\r\nGET  k\n\r\n*0\r\n*-1\r\nPING\r\n",
		"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5000\r\n" + strings.Repeat("x", 5000) + "\r\n*1\r\n$4\r\nPING\r\n",
		"*1\r\n$0\r\n\r\n", "*2\r\n$1\r\n", "*1\r\n$99999999\r\n", "*1\r\n$1\r\nab\r\n", "\"\r\n", "*\r\n", "*1\n$1\nx\r\n",
		strings.Repeat("*1\r\n$4\r\nPING\r\n", 1000), strings.Repeat("PING", 20_000),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := readAll(t, bytes.NewReader(text))
		want, wantErr := readAll(t, iotest.OneByteReader(bytes.NewReader(text)))
		if strings.Join(got, "\n") != strings.Join(want, "\n") || err.Error() != wantErr.Error() {
			t.Errorf("at once: %.200q, %v\nin bytes: %.200q, %v", got, err, want, wantErr)
		}
	})
}

// A reader that recursed for each line would overflow the stack.
func TestReader_SkipsBlankLines(t *testing.T) {
	t.Parallel()
	text := append(bytes.Repeat([]byte(" \n"), 8<<20), "PING\n"...)
	if got, err := readAll(t, bytes.NewReader(text)); !slices.Equal(got, []string{`["PING"]`}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestReader_UnquotesInlineCommands(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`SET  "a b" ''`: `["SET" "a b" ""]`, `x"\x41\xff\n\"\q" 'it\'s\n'`: `["xA\xff\n\"q" "it's\\n"]`,
		`GET "a`: "", `GET "a"b`: "", `GET "a\`: "",
	} {
		got, err := readAll(t, strings.NewReader(line+"\r\n"))
		if strings.Join(got, "") != want || (err == io.EOF) != (want != "") {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}
