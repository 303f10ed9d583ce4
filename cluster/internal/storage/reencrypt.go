package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

const (
	// keyIDFile names the one key that the log and the snapshots are encrypted with. Without it they are unencrypted.
	keyIDFile = "encryption.id"
	// stagingDir holds a complete re-encrypted copy, or an incomplete one while it has tmpSuffix.
	stagingDir = "reencrypted"
	// copyBatchBytes bounds the entries that re-encryption keeps in memory.
	copyBatchBytes = 4 << 20
)

// reencryptIfNeeded re-encrypts the data directory if it uses a previous key. If the key is missing, it changes
// nothing.
//
//  1. It copies log, vote and snapshots to new files, so that no free page keeps old data. A crash discards the copy.
//  2. It renames the copy to stagingDir, which commits it.
//  3. It moves each file into place. After a crash, the next start continues here.
func reencryptIfNeeded(cfg Config) error {
	staging := filepath.Join(cfg.Dir, stagingDir)
	id, err := readEncryptionKeyID(staging, cfg.Dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, boltFile)); errors.Is(err, fs.ErrNotExist) && id == encryption.None {
		return writeEncryptionKeyID(cfg) // a new directory
	}
	if err := cfg.Keys.RequireKey(id); err != nil {
		return fmt.Errorf("%s cannot be read, and nothing was changed: %w", cfg.Dir, err)
	}
	if err := errors.Join(installReencryptedFiles(cfg.Dir), os.RemoveAll(staging+tmpSuffix)); err != nil {
		return fmt.Errorf("resume re-encryption: %w", err)
	}
	if id == cfg.Keys.ID() || cfg.KeepKey {
		return nil
	}
	if err := reencrypt(cfg, staging); err != nil {
		return fmt.Errorf("re-encrypt %s: %w", cfg.Dir, errors.Join(err, os.RemoveAll(staging+tmpSuffix)))
	}
	cfg.Logger.Info("re-encryption finished", "key", cfg.Keys.ID(), "dir", cfg.Dir)
	return nil
}

// readEncryptionKeyID reads the keyIDFile of the first directory that has one.
func readEncryptionKeyID(dirs ...string) (string, error) {
	for _, dir := range dirs {
		if text, err := os.ReadFile(filepath.Join(dir, keyIDFile)); !errors.Is(err, fs.ErrNotExist) {
			return strings.TrimSpace(string(text)), err
		}
	}
	return encryption.None, nil
}

func writeEncryptionKeyID(cfg Config) error {
	path := filepath.Join(cfg.Dir, keyIDFile)
	file, err := os.OpenFile(path+tmpSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, cfg.Keys.ID())
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return renameDurably(file.Name(), path)
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncDir(filepath.Dir(to))
}

func reencrypt(cfg Config, staging string) (err error) {
	source, err := openLockedDir(cfg) // checks for damage, which a copy would hide
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	from := source.backends
	target := cfg
	target.Dir = staging + tmpSuffix
	if err := prepareDir(target.Dir); err != nil {
		return err
	}
	to, err := openBackendStores(target)
	if err != nil {
		return err
	}
	err = errors.Join(copyLog(encryptedLog{to.log, cfg.Keys}, encryptedLog{from.log, cfg.Keys}),
		copyTermAndVote(to.stable, from.stable), to.Close(), copySnapshots(target, source.snapshots),
		writeEncryptionKeyID(target))
	if err != nil {
		return err
	}
	if err := renameDurably(target.Dir, staging); err != nil {
		return err
	}
	return installReencryptedFiles(cfg.Dir)
}

// installReencryptedFiles moves the content of stagingDir, if there is one, into the data directory.
func installReencryptedFiles(dir string) error {
	staging := filepath.Join(dir, stagingDir)
	files, err := os.ReadDir(staging)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	for _, file := range files {
		target := filepath.Join(dir, file.Name())
		if file.IsDir() {
			if err := os.RemoveAll(target); err != nil {
				return err
			}
		}
		if err := renameDurably(filepath.Join(staging, file.Name()), target); err != nil {
			return err
		}
	}
	return errors.Join(os.Remove(staging), syncDir(dir))
}

func copyLog(to, from raft.LogStore) error {
	next, last, err := logBounds(from)
	for err == nil && last > 0 && next <= last {
		var batch []*raft.Log
		for size := 0; next <= last && size < copyBatchBytes; next++ {
			entry := new(raft.Log)
			if err := from.GetLog(next, entry); err != nil {
				return fmt.Errorf("read log entry %d: %w", next, err)
			}
			batch, size = append(batch, entry), size+entryBytes(entry)
		}
		err = to.StoreLogs(batch)
	}
	return err
}

func copyTermAndVote(to, from raft.StableStore) error {
	for _, key := range []string{keyElection, keyCurrentTerm, keyLastVoteTerm, keyLastVoteCand} {
		value, err := from.Get([]byte(key))
		if err == nil {
			err = to.Set([]byte(key), value)
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return fmt.Errorf("copy vote: %w", err)
		}
	}
	return nil
}

// copySnapshots copies the newest snapshot, and the older ones that are sound.
func copySnapshots(target Config, from *snapshotStore) error {
	names, err := from.storedSnapshots()
	if err != nil {
		return err
	}
	// a duplicate could get the same name
	names = slices.CompactFunc(names, func(a, b snapshotName) bool { return a.at == b.at })
	for i, name := range names {
		if i > 0 {
			if err := from.verify(name); err != nil {
				target.Logger.Warn("an older snapshot is damaged; omitting it; check the disk", "dir", from.dir, "error", err)
				continue
			}
		}
		if err := copySnapshot(target, from.SnapshotStore, name.id); err != nil {
			return fmt.Errorf("copy snapshot %s: %w", name.id, err)
		}
	}
	return nil
}

func copySnapshot(target Config, from raft.SnapshotStore, id string) error {
	to, err := openSnapshotFiles(target)
	if err != nil {
		return err
	}
	meta, source, err := from.Open(id)
	if err != nil {
		return err
	}
	defer source.Close()
	_, peers := raft.NewInmemTransport("") // only encodes addresses for a deprecated field
	copied, err := to.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, peers)
	if err != nil {
		return err
	}
	if _, err := io.Copy(copied, source); err != nil {
		return errors.Join(err, copied.Cancel())
	}
	if err := copied.Close(); err != nil {
		return err
	}
	return syncDir(filepath.Join(target.Dir, snapshotsDir, copied.ID()))
}
