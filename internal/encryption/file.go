package encryption

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const maxFileBytes = 64 << 10

// ReadKeyFile reads a key file. See ParseKeyring for its format.
func ReadKeyFile(path string) (Keyring, error) {
	r, _, err := readKeyFile(path)
	return r, err
}

func readKeyFile(path string) (Keyring, string, error) {
	file, err := os.Open(path)
	if err != nil {
		return Keyring{}, "", fmt.Errorf("read key file: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return Keyring{}, "", fmt.Errorf("read key file: %w", err)
	}
	if len(text) > maxFileBytes {
		return Keyring{}, "", fmt.Errorf("key file %s has more than %d bytes", path, maxFileBytes)
	}
	r, err := ParseKeyring(strings.Split(string(text), "\n")...)
	if err != nil {
		return Keyring{}, "", fmt.Errorf("key file %s: %w", path, err)
	}
	return r, string(text), nil
}

// CreateKeyFile writes a key file of mode 0600 with a new key, followed by None if unencrypted data must stay readable.
// It fails with fs.ErrExist if the file exists.
func CreateKeyFile(path string, allowPlaintext bool) (Keyring, error) {
	previous := ""
	if allowPlaintext {
		previous = None + "\n"
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return Keyring{}, fmt.Errorf("create key file: %w", err)
	}
	r, err := writeNewAndPreviousKeys(file, previous)
	if err = errors.Join(err, file.Close(), syncParentDir(path)); err != nil {
		return Keyring{}, fmt.Errorf("create key file: %w", errors.Join(err, os.Remove(path)))
	}
	return r, nil
}

// RotateKeyFile atomically inserts a new current key at the top of a key file. The file keeps its owner and mode.
func RotateKeyFile(path string) (Keyring, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return Keyring{}, fmt.Errorf("read key file: %w", err)
	}
	// Creating this fixed name exclusively acts as a lock. Without it, one of two concurrent rotations would lose its key.
	file, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return Keyring{}, fmt.Errorf("rotate key: %w", err)
	}
	r, err := writeRotatedKeys(file, path)
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return Keyring{}, fmt.Errorf("rotate key: %w", errors.Join(err, os.Remove(file.Name())))
	}
	return r, syncParentDir(path)
}

func writeRotatedKeys(file *os.File, path string) (Keyring, error) {
	_, previous, err := readKeyFile(path)
	if err != nil {
		return Keyring{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return Keyring{}, err
	}
	if err := errors.Join(copyOwner(file, info), file.Chmod(info.Mode())); err != nil {
		return Keyring{}, err
	}
	return writeNewAndPreviousKeys(file, previous)
}

// writeNewAndPreviousKeys writes a new key, followed by the previous content of the file.
func writeNewAndPreviousKeys(file *os.File, previous string) (Keyring, error) {
	text := NewKey() + "\n" + previous
	r, err := ParseKeyring(strings.Split(text, "\n")...)
	if err != nil {
		return Keyring{}, err
	}
	_, err = fmt.Fprintf(file, "# key %s, generated %s\n%s", r.ID(), time.Now().UTC().Format(time.DateOnly), text)
	return r, errors.Join(err, file.Sync())
}

func syncParentDir(path string) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
