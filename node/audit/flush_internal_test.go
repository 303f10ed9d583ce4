package audit

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
)

// badDisk accepts every write and fails a given number of syncs.
type badDisk struct {
	bytes.Buffer
	failures int
}

func (d *badDisk) flush(*checkpoint) error {
	if d.failures > 0 {
		d.failures--
		return errors.New("input/output error")
	}
	return nil
}
func (*badDisk) checkpointEveryWrite() bool { return false }
func (*badDisk) reopen() error              { return nil }
func (*badDisk) close()                     {}

// Lines written before a failed sync may be lost even if the next sync succeeds. One gap line reports that.
func TestFlush_WritesGapAfterFailedSync(t *testing.T) {
	t.Parallel()
	disk := &badDisk{failures: 3}
	auditLog := &Log{
		config: Config{
			CheckpointFile: filepath.Join(t.TempDir(), "audit.mark"), Node: "n1", Logger: slog.New(slog.DiscardHandler),
		},
		sink: disk,
	}
	auditLog.stored, auditLog.checkpoint.Index = 4, 9
	for auditLog.flush() != nil {
	}
	if err := auditLog.flush(); err != nil {
		t.Fatal(err)
	}
	want := `"event":"gap","index":9,"position":-1,"reason":"disk","from_index":5,"to_index":9`
	if text := disk.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, want) {
		t.Errorf("got %q, want one line with %s", text, want)
	}
	if m, err := readCheckpoint(auditLog.config.CheckpointFile); err != nil || m.Index != 9 || auditLog.stored != 9 {
		t.Errorf("the mark is %+v, %v; stored %d", m, err, auditLog.stored)
	}
	disk.Reset()
	disk.failures = 1 // nothing was written since
	for auditLog.flush() != nil {
	}
	if disk.Len() > 0 {
		t.Errorf("got %q, nothing was in doubt", disk.String())
	}
}
