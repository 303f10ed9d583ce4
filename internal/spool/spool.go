// Package spool keeps a stream that is too large for memory in a temporary file, so that it can be verified before it
// is used, and read more than once.
package spool

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

const (
	// position binds the ciphertext to its purpose; see encryption.Keyring.Encrypt.
	position    = "spool"
	bufferBytes = 256 << 10
)

// ErrDisk wraps the errors of the temporary file, such as a full disk.
var ErrDisk = errors.New("use a temporary file")

// File is a spooled stream. It is encrypted with a key that exists only in memory.
type File struct {
	file *os.File
	keys encryption.Keyring
}

// New creates a file in dir, or in the default directory for temporary files if dir is "", and passes it to write. It
// returns the error of write as it is. The caller must Close the result.
func New(dir string, write func(io.Writer) error) (*File, error) {
	keys, err := encryption.ParseKeyring(encryption.NewKey())
	if err != nil {
		return nil, fmt.Errorf("create a key for a temporary file: %w", err)
	}
	file, err := os.CreateTemp(dir, "spool-*.tmp")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDisk, err)
	}
	_ = os.Remove(file.Name()) // so that a crash leaves nothing; on Windows, Close removes it
	f := &File{file: file, keys: keys}
	if err := f.fill(write); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (f *File) fill(write func(io.Writer) error) error {
	encrypted, err := f.keys.Encrypt(diskWriter{f.file}, position)
	if err != nil {
		return err
	}
	if err := write(encrypted); err != nil {
		return err
	}
	return encrypted.Close()
}

// diskWriter marks the errors of a file with ErrDisk.
type diskWriter struct{ file *os.File }

func (w diskWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if err != nil {
		return n, fmt.Errorf("%w: %w", ErrDisk, err)
	}
	return n, nil
}

// Open returns a reader from the start of the stream. Readers are independent, and valid until Close.
func (f *File) Open() (io.Reader, error) {
	return f.keys.Decrypt(bufio.NewReaderSize(io.NewSectionReader(f.file, 0, math.MaxInt64), bufferBytes), position)
}

// Close deletes the file.
func (f *File) Close() {
	_ = f.file.Close() // its content is no longer needed
	_ = os.Remove(f.file.Name())
}
