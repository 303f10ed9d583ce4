package config

import (
	"path/filepath"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

// Encryption configures encryption at rest.
type Encryption struct {
	Keys encryption.Keyring // the zero value if no key is configured

	keys []string
	file string
}

func encryptionSettings() []Setting {
	return []Setting{
		{
			Key: "encryption.keys_file", SecretFile: true,
			Help: "File with the keys that encrypt the log, snapshots, Redis or DynamoDB records, and backups; " +
				"`hydrastore encryption init` generates it. The first key encrypts, all decrypt. It must be outside the data " +
				"directory. Default: no encryption, and a warning at the start.",
			field: func(c *Config) any { return &c.Encryption.file },
		},
		{
			Key: "encryption.keys", Secret: true,
			Help:  "Those keys, in place of `encryption.keys_file`: each is 32 random bytes in base64.",
			field: func(c *Config) any { return &c.Encryption.keys },
		},
	}
}

func (l *loader) encryption() {
	e := &l.config.Encryption
	setting, file := "encryption.keys_file", e.file
	source, inline := l.sources["encryption.keys"]
	var err error
	switch {
	case inline && file != "":
		l.problem(setting, "set either this or encryption.keys, not both")
	case inline:
		setting, file = "encryption.keys", source.File
		e.Keys, err = encryption.Parse(e.keys...)
	case file != "":
		e.Keys, err = encryption.ReadFile(file)
	}
	if err != nil {
		l.problem(setting, "%v", err)
	}
	if file != "" && (isInside(file, l.config.Node.DataDir) || isInside(file, l.config.DataDir())) {
		l.problem(setting, "%s is inside the data directory, so a copy of the data would include its key: move it", file)
	}
}

// isInside reports whether an existing file is below dir, after resolving symbolic links.
func isInside(file, dir string) bool {
	paths := []string{dir, file}
	for i, path := range paths {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return false
		}
		if paths[i], err = filepath.EvalSymlinks(absolute); err != nil {
			return false
		}
	}
	relative, err := filepath.Rel(paths[0], paths[1])
	return err == nil && filepath.IsLocal(relative)
}
