package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// checkpoint is the state that survives a restart. All lines of the entries up to Index are written, plus possibly
// PartLines lines of the later entry PartIndex. They end at Offset in File.
type checkpoint struct {
	Index     uint64 `json:"index"`
	PartIndex uint64 `json:"part_index,omitempty"`
	PartLines int    `json:"part_lines,omitempty"`
	File      string `json:"file,omitempty"`
	Offset    int64  `json:"offset"`
}

// position returns the last written position.
func (c checkpoint) position() logPosition {
	if c.PartIndex > c.Index && c.PartLines > 0 {
		return logPosition{index: c.PartIndex, position: c.PartLines - 1}
	}
	return logPosition{index: c.Index, whole: true}
}

// advance moves the checkpoint forward to p, a position that the output has reached.
func (c *checkpoint) advance(p logPosition) {
	if p.whole {
		c.Index = max(c.Index, p.index)
	} else {
		c.PartIndex, c.PartLines = p.index, p.position+1
	}
}

const maxCheckpointBytes = 16 << 10

// readCheckpoint reads a checkpoint. A missing file is the zero checkpoint.
func readCheckpoint(path string) (m checkpoint, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return checkpoint{}, nil
	}
	if err == nil && info.Size() > maxCheckpointBytes {
		err = fmt.Errorf("%s has %d bytes", path, info.Size())
	}
	if err != nil {
		return checkpoint{}, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return checkpoint{}, err
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return checkpoint{}, fmt.Errorf("read %s: %w", path, err)
	}
	return m, nil
}

// save replaces the checkpoint file. With flush it survives a machine crash, otherwise only a process crash.
func (c checkpoint) save(path string, flush bool) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	temporary := path + ".new"
	f, err := os.OpenFile(temporary, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(append(text, '\n'))
	if err == nil && flush {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", temporary, err)
	}
	if err := os.Rename(temporary, path); err != nil || !flush {
		return err
	}
	return syncDir(filepath.Dir(path))
}

func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
