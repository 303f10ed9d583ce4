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

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// checkpoint records the imported keys, and those that Redis may no longer overwrite. The file has a header line
// followed by frames: a two-byte length and an encrypted checkpointEntry. The last frame of a key wins. Session keys
// are secrets, so the encryption key is derived from the application's key. This also prevents using one cluster's
// checkpoint for another.
//
// A million sessions need about 200 MB of memory.
type checkpoint struct {
	file *os.File
	aead cipher.AEAD

	mu     sync.Mutex
	byName map[keyHash]checkpointIndexEntry
	size   int64
}

type keyHash [16]byte

// checkpointIndexEntry is the in-memory form of a checkpointEntry. The key's name is only in the file.
type checkpointIndexEntry struct {
	digest uint64
	offset int64  // of its frame in the file
	expiry uint32 // Unix time; 0 = none
	state  targetKeyState
	kind   keyspace.Type
	seen   bool // in this run
}

// checkpointEntry records an imported key and its state in the target.
type checkpointEntry struct {
	value redisValue // without elements
	state targetKeyState
}

func hashKey(name string) keyHash {
	sum := sha256.Sum256([]byte(name))
	return keyHash(sum[:])
}

func openCheckpoint(path string, target *goredis.Options) (*checkpoint, error) {
	purpose := "hydrastore: notes of an import " + strconv.Itoa(target.DB)
	secret, err := hkdf.Key(sha256.New, []byte(target.Password), nil, purpose, 32)
	if err != nil {
		return nil, fmt.Errorf("derive the key of %s: %w", path, err)
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", path, err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", path, err)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open checkpoint file: %w", err)
	}
	n := &checkpoint{file: file, aead: aead, byName: map[keyHash]checkpointIndexEntry{}}
	if err := n.load(); err != nil {
		file.Close()
		return nil, fmt.Errorf("read checkpoint file %s: %w", path, err)
	}
	return n, nil
}

// errOtherKey means that the checkpoint was encrypted with another application's key, or an earlier key of this one.
var errOtherKey = errors.New("it was written for another application, database or key. Choose another file with " +
	"--checkpoint-file; the import then ignores earlier runs")

// checkpointHeader is the first line of a checkpoint file. Checking it keeps the import from truncating an unrelated
// file.
const checkpointHeader = "notes of hydrastore import, 1\n"

var errNotCheckpoint = errors.New("not a checkpoint file")

// load reads all frames and truncates an incomplete last one.
func (c *checkpoint) load() error {
	in := bufio.NewReaderSize(c.file, 1<<20)
	first := make([]byte, len(checkpointHeader))
	switch length, err := io.ReadFull(in, first); {
	case length == 0 && errors.Is(err, io.EOF):
		if _, err := c.file.WriteString(checkpointHeader); err != nil {
			return err
		}
	case string(first) != checkpointHeader:
		return errNotCheckpoint
	}
	c.size = int64(len(checkpointHeader))
	for {
		name, v, err := c.readEncryptedEntry(in)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err != nil {
			return err
		}
		c.addEntryToIndex(name, v)
	}
	if err := c.file.Truncate(c.size); err != nil {
		return err
	}
	_, err := c.file.Seek(c.size, io.SeekStart)
	return err
}

// readEncryptedEntry reads and decrypts one frame.
func (c *checkpoint) readEncryptedEntry(in io.Reader) (name string, v checkpointEntry, err error) {
	var length [2]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return "", v, err
	}
	sealed := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(in, sealed); err != nil {
		return "", v, err
	}
	plain, err := c.aead.Open(sealed[:0], nil, sealed, nil)
	if err != nil || len(plain) < entryBytes {
		return "", v, errOtherKey
	}
	v.state, v.value.kind = targetKeyState(plain[0]), keyspace.Type(plain[1])
	v.value.digest = binary.BigEndian.Uint64(plain[2:])
	if end := binary.BigEndian.Uint32(plain[10:]); end != 0 {
		v.value.expiry = time.Unix(int64(end), 0)
	}
	return string(plain[entryBytes:]), v, nil
}

const (
	entryBytes = 1 + 1 + 8 + 4
	frameBytes = 2 + entryBytes + 12 + 16 // with nonce and tag, without the name
	// maxKeyBytes is the longest key that is imported. It must fit in a frame.
	maxKeyBytes = 1 << 12
)

// addEntryToIndex adds the file's next frame to the in-memory index.
func (c *checkpoint) addEntryToIndex(name string, v checkpointEntry) {
	key := hashKey(name)
	c.byName[key] = checkpointIndexEntry{
		digest: v.value.digest, offset: c.size, expiry: unixSeconds(v.value.expiry), state: v.state, kind: v.value.kind,
		seen: c.byName[key].seen,
	}
	c.size += int64(frameBytes + len(name))
}

func unixSeconds(t time.Time) uint32 {
	if t.IsZero() {
		return 0
	}
	return uint32(min(t.Unix(), 1<<32-1))
}

// findAndMarkPresentInSource returns the entry of a key and marks the key as still present in Redis.
func (c *checkpoint) findAndMarkPresentInSource(name string) (v checkpointEntry, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := hashKey(name)
	e, known := c.byName[key]
	if !known {
		return checkpointEntry{}, false
	}
	e.seen = true
	c.byName[key] = e
	v = checkpointEntry{state: e.state, value: redisValue{kind: e.kind, digest: e.digest}}
	if e.expiry != 0 {
		v.value.expiry = time.Unix(int64(e.expiry), 0)
	}
	return v, true
}

// appendImportOutcomes appends the outcome of each key.
func (c *checkpoint) appendImportOutcomes(keys []*keyToImport) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var frames []byte
	for _, b := range keys {
		plain := make([]byte, entryBytes, entryBytes+len(b.name))
		plain[0], plain[1] = byte(b.state), byte(b.value.kind)
		binary.BigEndian.PutUint64(plain[2:], b.value.digest)
		binary.BigEndian.PutUint32(plain[10:], unixSeconds(b.value.expiry))
		plain = append(plain, b.name...)
		frames = binary.BigEndian.AppendUint16(frames, uint16(frameBytes-2+len(b.name)))
		frames = c.aead.Seal(frames, nil, plain, nil)
		c.addEntryToIndex(b.name, checkpointEntry{value: b.value, state: b.state})
		key := hashKey(b.name)
		e := c.byName[key]
		e.seen = true
		c.byName[key] = e
	}
	if _, err := c.file.Write(frames); err != nil {
		return fmt.Errorf("write checkpoint: %w", err)
	}
	return nil
}

// keysDeletedInSource returns the keys that are unchanged in Hydrastore and have disappeared from Redis before their
// expiry.
func (c *checkpoint) keysDeletedInSource(now time.Time) ([]*keyToImport, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var gone []*keyToImport
	for _, e := range c.byName {
		mayHaveExpired := e.expiry != 0 && now.Unix() >= int64(e.expiry)-1
		if e.seen || e.state != inSync || mayHaveExpired {
			continue
		}
		name, v, err := c.readEncryptedEntry(io.NewSectionReader(c.file, e.offset, c.size-e.offset))
		if err != nil {
			return nil, fmt.Errorf("read checkpoint: %w", err)
		}
		gone = append(gone,
			&keyToImport{name: name, previous: v, hasPrevious: true, deleted: true, value: redisValue{kind: v.value.kind}})
	}
	return gone, nil
}

func (c *checkpoint) close() error { return c.file.Close() }
