package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
)

// olderFiles is the number of rotated files kept under a size limit. audit.log.1 is the newest.
const olderFiles = 7

// rotate starts a new file when the current one has reached its share of Config.MaxBytes, and deletes the oldest.
// Everything written is already synced and checkpointed, so a crash at any point loses no line.
func (l *Log) rotate() {
	if l.config.MaxBytes <= 0 || l.config.File == Stdout || l.checkpoint.Offset < l.config.MaxBytes/(olderFiles+1) {
		return
	}
	if err := errors.Join(shiftRotatedFiles(l.config.File), l.sink.reopen(), l.flush()); err != nil {
		l.config.Logger.Error(
			"the audit log exceeds audit.max_size because its file cannot be rotated; retrying",
			slog.String("file", l.config.File),
			slog.Any("error", err),
		)
	}
}

// shiftRotatedFiles renames path to path.1, path.1 to path.2 and so on. The last one is replaced.
func shiftRotatedFiles(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil // already renamed, but opening the new file failed
	}
	for i := olderFiles; i > 0; i-- {
		from := path
		if i > 1 {
			from = fmt.Sprintf("%s.%d", path, i-1)
		}
		if err := os.Rename(from, fmt.Sprintf("%s.%d", path, i)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
