package importer

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/keyspace"
)

// notes say what was brought, and what Redis has no say over any more. The file has a first line and then frames: two
// bytes for the length, and the encrypted note. The last frame of a name counts. Names of sessions are secrets, so the
// key is made from the application's own one. That also keeps the notes of one cluster from being used for another.
//
// A million sessions need about 200 MB of memory.
type notes struct {
	file    *os.File
	sealing cipher.AEAD

	mu     sync.Mutex
	byName map[nameHash]entry
	size   int64
}

type nameHash [16]byte

// entry is a note in memory. Its name is in the file only.
type entry struct {
	digest uint64
	at     int64  // where its frame begins
	end    uint32 // Unix time; 0 = none
	fate   fate
	kind   keyspace.Type
	seen   bool // in this run
}

// note is what was written to Hydrastore, and what has become of it there.
type note struct {
	value value // without elements
	fate  fate
}

func hashOf(name string) nameHash {
	sum := sha256.Sum256([]byte(name))
	return nameHash(sum[:])
}

func openNotes(path string, to *goredis.Options) (*notes, error) {
	purpose := "hydrastore: notes of an import " + strconv.Itoa(to.DB)
	secret, err := hkdf.Key(sha256.New, []byte(to.Password), nil, purpose, 32)
	if err != nil {
		return nil, fmt.Errorf("derive the key of %s: %w", path, err)
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", path, err)
	}
	sealing, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", path, err)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the notes of the import: %w", err)
	}
	n := &notes{file: file, sealing: sealing, byName: map[nameHash]entry{}}
	if err := n.load(); err != nil {
		file.Close()
		return nil, fmt.Errorf("read the notes of earlier runs in %s: %w", path, err)
	}
	return n, nil
}

// errOtherKey is of notes that another application's key has encrypted, or an earlier one of this application.
var errOtherKey = errors.New("they were written for another application, database or key. Name another file with " +
	"--checkpoint-file; then the import knows nothing of earlier runs")

// firstLine keeps the import from cutting off a file that is something else.
const firstLine = "notes of hydrastore import, 1\n"

var errNoNotes = errors.New("this is another file")

// load reads all frames. A last one that was not written completely is cut off.
func (n *notes) load() error {
	in := bufio.NewReaderSize(n.file, 1<<20)
	first := make([]byte, len(firstLine))
	switch length, err := io.ReadFull(in, first); {
	case length == 0 && errors.Is(err, io.EOF):
		if _, err := n.file.WriteString(firstLine); err != nil {
			return err
		}
	case string(first) != firstLine:
		return errNoNotes
	}
	n.size = int64(len(firstLine))
	for {
		name, v, err := n.next(in)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err != nil {
			return err
		}
		n.remember(name, v)
	}
	if err := n.file.Truncate(n.size); err != nil {
		return err
	}
	_, err := n.file.Seek(n.size, io.SeekStart)
	return err
}

// next reads one frame.
func (n *notes) next(in io.Reader) (name string, v note, err error) {
	var length [2]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return "", v, err
	}
	sealed := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(in, sealed); err != nil {
		return "", v, err
	}
	plain, err := n.sealing.Open(sealed[:0], nil, sealed, nil)
	if err != nil || len(plain) < noteBytes {
		return "", v, errOtherKey
	}
	v.fate, v.value.kind = fate(plain[0]), keyspace.Type(plain[1])
	v.value.digest = binary.BigEndian.Uint64(plain[2:])
	if end := binary.BigEndian.Uint32(plain[10:]); end != 0 {
		v.value.end = time.Unix(int64(end), 0)
	}
	return string(plain[noteBytes:]), v, nil
}

const (
	noteBytes  = 1 + 1 + 8 + 4
	frameBytes = 2 + noteBytes + 12 + 16 // with nonce and tag, without the name
	// longestName that is brought: one frame holds it.
	longestName = 1 << 12
)

// remember holds in memory what the next frame of the file says.
func (n *notes) remember(name string, v note) {
	key := hashOf(name)
	n.byName[key] = entry{
		digest: v.value.digest, at: n.size, end: unix(v.value.end), fate: v.fate, kind: v.value.kind,
		seen: n.byName[key].seen,
	}
	n.size += int64(frameBytes + len(name))
}

func unix(t time.Time) uint32 {
	if t.IsZero() {
		return 0
	}
	return uint32(min(t.Unix(), 1<<32-1))
}

// find returns the note of a session that Redis still has.
func (n *notes) find(name string) (v note, known bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := hashOf(name)
	e, known := n.byName[key]
	if !known {
		return note{}, false
	}
	e.seen = true
	n.byName[key] = e
	v = note{fate: e.fate, value: value{kind: e.kind, digest: e.digest}}
	if e.end != 0 {
		v.value.end = time.Unix(int64(e.end), 0)
	}
	return v, true
}

// add notes what has become of sessions.
func (n *notes) add(all []*brought) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var frames []byte
	for _, b := range all {
		plain := make([]byte, noteBytes, noteBytes+len(b.name))
		plain[0], plain[1] = byte(b.fate), byte(b.value.kind)
		binary.BigEndian.PutUint64(plain[2:], b.value.digest)
		binary.BigEndian.PutUint32(plain[10:], unix(b.value.end))
		plain = append(plain, b.name...)
		frames = binary.BigEndian.AppendUint16(frames, uint16(frameBytes-2+len(b.name)))
		frames = n.sealing.Seal(frames, nil, plain, nil)
		n.remember(b.name, note{value: b.value, fate: b.fate})
		key := hashOf(b.name)
		e := n.byName[key]
		e.seen = true
		n.byName[key] = e
	}
	if _, err := n.file.Write(frames); err != nil {
		return fmt.Errorf("note what was brought: %w", err)
	}
	return nil
}

// missing returns the sessions that live in Hydrastore as they were brought, and that Redis has no more although their
// time is not over.
func (n *notes) missing(now time.Time) ([]*brought, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var gone []*brought
	for _, e := range n.byName {
		if e.seen || e.fate != follows || e.end != 0 && now.Unix() >= int64(e.end)-1 {
			continue
		}
		name, v, err := n.next(io.NewSectionReader(n.file, e.at, n.size-e.at))
		if err != nil {
			return nil, fmt.Errorf("read the notes of earlier runs: %w", err)
		}
		gone = append(gone, &brought{name: name, note: v, known: true, gone: true, value: value{kind: v.value.kind}})
	}
	return gone, nil
}

func (n *notes) close() error { return n.file.Close() }
