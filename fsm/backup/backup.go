// Package backup implements the backup file format: the whole state of a cluster at one point in time.
//
// A file has three parts:
//
//	first line  "hydrastore backup " and an Info as JSON, so that `head -n 1 FILE` shows what the file holds
//	state       a gzipped snapshot of fsm.Machine; with a key, an age file of the first line and the snapshot
//	checksum    SHA-256 of everything before it, 32 bytes
//
// The checksum lets a client without the key verify a download. Only the age file protects against forgery.
package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// Format is the only format version that this release reads and writes.
const Format = 1

const (
	magic        = "hydrastore backup "
	maxLineBytes = 4 << 10
	readAhead    = 64 << 10
)

// Info is the header in the first line of a backup.
type Info struct {
	Format   int       `json:"format"`
	Cluster  string    `json:"cluster"` // the cluster's id
	Time     time.Time `json:"time"`    // replicated time of the backup
	Index    uint64    `json:"index"`   // of the last log entry included
	Users    int       `json:"users"`   // with an account
	Sessions int       `json:"sessions"`
	Key      string    `json:"key,omitempty"` // ID of the encryption key; "" = unencrypted
	// MemoryBytes is the accounted size of the state.
	MemoryBytes int64 `json:"memory_bytes"`
}

// Errors for unusable files.
var (
	ErrNoBackup = errors.New("this is not a backup of Hydrastore")
	ErrFormat   = errors.New("another release wrote the backup: use that one")
	ErrCorrupt  = errors.New("the backup is corrupt or cut off: its checksum does not match its content")
)

// Write writes a backup of a cluster. It needs 16 bytes of memory a session. It does not release the snapshot.
func Write(w io.Writer, cluster string, state fsm.Snapshot, keys encryption.Keyring) error {
	info := Info{
		Format: Format, Cluster: cluster, Time: state.Time(), Index: state.Index(),
		Users: state.AccountCount(), Sessions: state.SessionCount(), MemoryBytes: state.MemoryBytes(),
	}
	if keys.Enabled() {
		info.Key = keys.ID()
	}
	line, err := json.Marshal(info)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	sum := sha256.New()
	out := io.MultiWriter(w, sum)
	first := magic + string(line) + "\n"
	if _, err := io.WriteString(out, first); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	encrypted, err := keys.Encrypt(out, first)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	packed, err := gzip.NewWriterLevel(encrypted, gzip.BestSpeed)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if _, err := state.WriteTo(packed); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := errors.Join(packed.Close(), encrypted.Close()); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if _, err := w.Write(sum.Sum(nil)); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}

// Reader reads one backup.
type Reader struct {
	Info  Info
	first string // the first line
	body  checksumReader
}

// NewReader reads the first line. Info is unverified until Restore or Copy succeeds.
func NewReader(r io.Reader) (*Reader, error) {
	b := &Reader{body: checksumReader{r: bufio.NewReaderSize(r, readAhead), sum: sha256.New()}}
	start, err := b.body.r.Peek(maxLineBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read backup: %w", err)
	}
	if !bytes.HasPrefix(start, []byte(magic)) {
		return nil, ErrNoBackup
	}
	line, _, whole := bytes.Cut(start, []byte("\n"))
	if !whole || json.Unmarshal(line[len(magic):], &b.Info) != nil {
		return nil, ErrCorrupt
	}
	if b.Info.Format != Format {
		return nil, fmt.Errorf("%w: its format is %d, this release reads %d", ErrFormat, b.Info.Format, Format)
	}
	b.first = string(line) + "\n"
	if _, err := io.CopyN(io.Discard, &b.body, int64(len(line)+1)); err != nil {
		return nil, ErrCorrupt
	}
	return b, nil
}

// Restore reads and verifies the rest of the file, and loads its state into m. After an error, discard m. The errors of
// package encryption report a missing key or a forged file.
func (b *Reader) Restore(m *fsm.Machine, keys encryption.Keyring) error {
	return b.read(keys, m.Restore)
}

// CopySnapshot is like Restore, but writes the decrypted and decompressed snapshot to w, for fsm.NewExport. It verifies
// only checksums. After an error, discard what it has written.
func (b *Reader) CopySnapshot(w io.Writer, keys encryption.Keyring) error {
	return b.read(keys, func(snapshot io.Reader) error { return fsm.CopySnapshot(w, snapshot) })
}

func (b *Reader) read(keys encryption.Keyring, consume func(snapshot io.Reader) error) error {
	if err := b.unpack(keys, consume); err != nil {
		if checked := b.drainAndVerifyChecksum(); checked != nil { // corruption is the root cause of err
			return checked
		}
		return err
	}
	return b.drainAndVerifyChecksum()
}

func (b *Reader) unpack(keys encryption.Keyring, consume func(snapshot io.Reader) error) error {
	if err := keys.RequireKey(cmp.Or(b.Info.Key, encryption.None)); err != nil {
		return err
	}
	plaintext, err := keys.Decrypt(&b.body, b.first)
	if err != nil {
		return err
	}
	packed, err := gzip.NewReader(plaintext)
	if err != nil {
		return fmt.Errorf("read backup: %w", err)
	}
	if err := consume(packed); err != nil {
		return err
	}
	if n, err := io.Copy(io.Discard, packed); err != nil || n > 0 {
		return errors.New("read backup: something follows the state")
	}
	return nil
}

// drainAndVerifyChecksum reads to the end and compares the checksum.
func (b *Reader) drainAndVerifyChecksum() error {
	if _, err := io.Copy(io.Discard, &b.body); err != nil {
		return err
	}
	return b.body.verifyChecksum()
}

// Copy copies a backup and verifies its checksum. It does not validate the state.
func Copy(w io.Writer, r io.Reader) (Info, error) {
	in := bufio.NewReaderSize(r, readAhead)
	copied, err := NewReader(io.TeeReader(in, w))
	if err != nil {
		return Info{}, err
	}
	return copied.Info, copied.drainAndVerifyChecksum()
}

// checksumReader reads and hashes everything except the trailing checksum.
type checksumReader struct {
	r   *bufio.Reader
	sum hash.Hash
}

// Read implements io.Reader.
func (b *checksumReader) Read(p []byte) (int, error) {
	_, err := b.r.Peek(sha256.Size + 1)
	more := b.r.Buffered() - sha256.Size
	switch {
	case more > 0:
		n, err := b.r.Read(p[:min(len(p), more)])
		b.sum.Write(p[:n])
		return n, err
	case errors.Is(err, io.EOF):
		return 0, io.EOF
	}
	return 0, fmt.Errorf("read backup: %w", err)
}

// verifyChecksum verifies the checksum, which is the remaining input.
func (b *checksumReader) verifyChecksum() error {
	want, err := io.ReadAll(io.LimitReader(b.r, sha256.Size))
	if err != nil {
		return fmt.Errorf("read backup: %w", err)
	}
	if len(want) < sha256.Size {
		return ErrCorrupt
	}
	if !bytes.Equal(want, b.sum.Sum(nil)) {
		return ErrCorrupt
	}
	return nil
}
