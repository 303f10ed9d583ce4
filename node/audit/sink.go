package audit

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// sink is the output of an audit log. Only one goroutine uses it.
type sink interface {
	io.Writer
	// flush makes the written data durable and records its end offset in m.
	flush(m *checkpoint) error
	// checkpointEveryWrite reports whether the checkpoint must be saved after every write, because the output cannot be
	// read back.
	checkpointEveryWrite() bool
	reopen() error
	close()
}

// openSink opens the audit log's output. If the output already holds lines beyond the checkpoint m, it advances m past
// them.
func openSink(c Config, m *checkpoint) (sink, error) {
	if c.File == Stdout {
		m.File, m.Offset = "", 0
		return stdoutSink{c.stdout()}, nil
	}
	path, err := filepath.Abs(c.File)
	if err != nil {
		return nil, fmt.Errorf("open the audit file: %w", err)
	}
	s := &fileSink{path: path}
	if err := s.open(); err != nil {
		return nil, err
	}
	if err := s.recoverCheckpoint(m); err != nil {
		s.close()
		return nil, fmt.Errorf("read the end of the audit file: %w", err)
	}
	return s, nil
}

// stdoutSink is standard output, which cannot be synced or read back.
type stdoutSink struct{ io.Writer }

func (stdoutSink) flush(*checkpoint) error    { return nil }
func (stdoutSink) checkpointEveryWrite() bool { return true }
func (stdoutSink) reopen() error              { return nil }
func (stdoutSink) close()                     {}

// fileSink is an append-only sink, so that other programs can tail or rename it.
type fileSink struct {
	path string
	f    *os.File
}

func (s *fileSink) open() error {
	f, err := os.OpenFile(s.path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the audit file: %w", err)
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file; use %q for standard output", s.path, Stdout)
	}
	if err == nil && info.Size() == 0 {
		err = syncDir(filepath.Dir(s.path)) // make the new directory entry durable
	}
	if err != nil {
		return fmt.Errorf("open the audit file: %w", errors.Join(err, f.Close()))
	}
	s.f = f
	return nil
}

func (s *fileSink) Write(p []byte) (int, error) { return s.f.Write(p) }
func (s *fileSink) checkpointEveryWrite() bool  { return false }

func (s *fileSink) flush(m *checkpoint) error {
	if err := s.f.Sync(); err != nil {
		return err
	}
	end, err := s.f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	m.File, m.Offset = s.path, end
	return nil
}

// reopen closes the old file only after the new one is open.
func (s *fileSink) reopen() error {
	old := s.f
	if err := s.open(); err != nil {
		return err
	}
	old.Close() // it has been flushed
	return nil
}

func (s *fileSink) close() { s.f.Close() }

// recoverCheckpoint advances m over the lines that a killed process wrote after the checkpoint. It reads only past the
// checkpointed offset of the same file, and stops at the first corrupt line. A truncated last line is kept and
// terminated with a line feed.
func (s *fileSink) recoverCheckpoint(m *checkpoint) error {
	size, err := s.f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if m.File == s.path && m.Offset <= size {
		if err := s.advanceCheckpointOverTail(m); err != nil {
			return err
		}
	}
	if size == 0 {
		return nil
	}
	var last [1]byte
	if _, err := s.f.ReadAt(last[:], size-1); err != nil || last[0] == '\n' {
		return err
	}
	_, err = s.f.Write([]byte{'\n'})
	return err
}

// maxLineBytes is far above the longest line.
const maxLineBytes = 1 << 20

// advanceCheckpointOverTail advances m over the valid, consecutive lines after its offset. The last one may lack its
// line feed.
func (s *fileSink) advanceCheckpointOverTail(m *checkpoint) error {
	lines := bufio.NewReaderSize(io.NewSectionReader(s.f, m.Offset, 1<<62), maxLineBytes)
	for {
		text, err := lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		next, ok := parseLinePosition(text)
		if !ok || !next.after(m.position()) {
			return nil
		}
		m.advance(next)
	}
}

// parseLinePosition returns the position of a line.
func parseLinePosition(text []byte) (logPosition, bool) {
	var l Line
	if err := json.Unmarshal(text, &l); err != nil || l.Index == 0 || l.Event == "" {
		return logPosition{}, false
	}
	return logPosition{index: l.Index, position: l.Position, whole: l.Event == gapEvent}, true
}

// after reports whether p comes after q.
func (p logPosition) after(q logPosition) bool {
	if p.index != q.index {
		return p.index > q.index
	}
	return !q.whole && p.position > q.position
}
