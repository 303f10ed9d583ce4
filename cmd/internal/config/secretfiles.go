package config

import (
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// readableByAll is the read permission for other users.
const readableByAll fs.FileMode = 0o004

// warnOfReadableSecrets warns of world-readable files with secrets: the configuration itself and the files that it
// names.
func (l *loader) warnOfReadableSecrets() {
	open := map[string]bool{}
	warn := func(source SourceLocation, key, file string) {
		info, err := os.Stat(file)
		if open[file] || err != nil || info.Mode()&readableByAll == 0 {
			return
		}
		open[file] = true
		l.config.Warnings = append(l.config.Warnings, Problem{Source: source, Key: key,
			Text: file + " holds a secret, and every user of this machine can read it: chmod o= " + file})
	}
	for _, s := range l.settings {
		given := l.given[s.Key]
		if s.SecretFile {
			path, _ := l.parsed[s.Key].(string)
			warn(given.source, given.name, path)
		} else if s.Secret {
			warn(given.source, given.name, given.source.File)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(l.accountKeyFiles)) {
		warn(l.given[key].source, key, l.accountKeyFiles[key])
	}
	const adminPasswordFile = EnvPrefix + "ADMIN_PASSWORD_FILE"
	for _, pair := range l.in.Environ {
		if file, found := strings.CutPrefix(pair, adminPasswordFile+"="); found {
			warn(SourceLocation{Name: adminPasswordFile}, "", file)
		}
	}
}
