package config_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

func TestEncryption_RejectsUnusableKeys(t *testing.T) {
	t.Parallel()
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	file := filepath.Join(dir, "keys")
	_, err := encryption.CreateKeyFile(file, false)
	if err := errors.Join(err, os.Symlink(file, link)); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"{keys_file: FILE}\nnode: {data_dir: DIR}":             "inside the data directory",
		"{keys_file: LINK}\nnode: {data_dir: DIR}":             "inside the data directory",
		"{keys_file: FILE}\nstorage: {type: local, path: DIR}": "inside the data directory",
		"{keys_file: DIR/absent}":                              "no such file",
		"{keys_file: FILE, keys: [none]}":                      "use one of them",
		"{keys: [password]}":                                   "32 bytes in base64",
		"{keys: []}":                                           "found 0 keys",
	} {
		text = strings.NewReplacer("FILE", file, "LINK", link, "DIR", dir).Replace(text)
		if _, err := load(t, "encryption: "+text, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
