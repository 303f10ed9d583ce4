package storelog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/session"
)

// reencryptRetry is the pause after a failed re-encryption. Each attempt reads the whole store.
const reencryptRetry = 30 * time.Second

// encryptedStore is a Store that encrypts values, and binds them to their record's name.
type encryptedStore struct {
	Store
	keys   encryption.Keyring
	failed func(error) // called when Get cannot decrypt a record
}

// Get implements Store. A record that cannot be decrypted is an error, never a missing record.
func (s encryptedStore) Get(ctx context.Context, names ...string) ([]Record, time.Time, error) {
	records, now, err := s.Store.Get(ctx, names...)
	if err != nil {
		return nil, now, err
	}
	for i, r := range records {
		if r.Version == "" {
			continue
		}
		if records[i].Value, err = s.keys.Open(r.Value, names[i]); err != nil {
			s.failed(err)
			return nil, now, errUndecryptable(err)
		}
	}
	return records, now, nil
}

// Put implements Store.
func (s encryptedStore) Put(
	ctx context.Context, name string, value []byte, expectedVersion string, options ...WriteOption,
) (string, error) {
	return s.Store.Put(ctx, name, s.keys.Seal(value, name), expectedVersion, options...)
}

// Scan implements Store. A record that cannot be decrypted is returned without its value, so that it does not block the
// cleanup of orphaned records.
func (s encryptedStore) Scan(ctx context.Context, after string, limit int) ([]Record, string, error) {
	page, next, err := s.Store.Scan(ctx, after, limit)
	for i, r := range page {
		page[i].Value, _ = s.keys.Open(r.Value, r.Name)
	}
	return page, next, err
}

func errUndecryptable(cause error) error {
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: time.Second, Message: "this server cannot decrypt its store", Err: cause,
	}
}

// onDecryptionFailure stops a server that is starting, and makes a running one unready.
func (l *Log) onDecryptionFailure(err error) {
	l.setCatchUpError(errUndecryptable(err))
	if l.known.Load() == nil {
		l.keyFailure.Do(func() { l.config.Fatal(fmt.Errorf("the store cannot be read, and nothing was changed: %w", err)) })
	}
}

// reencryptIfDue re-encrypts the store after a key rotation, once all servers have the same current key. The first
// server in the member list does the work.
func (l *Log) reencryptIfDue() {
	h := l.known.Load()
	if h.KeyChange == 0 || h.Key != l.self.Key {
		return
	}
	isFirstServer := len(h.Servers) > 0 && h.Servers[0].ID == l.self.ID
	keysDiffer := slices.ContainsFunc(h.Servers, func(s serverRecord) bool { return s.Key != h.Key })
	if !isFirstServer || keysDiffer {
		return
	}
	if l.reencrypting.Swap(true) {
		return
	}
	l.background.Go(func() {
		defer l.reencrypting.Store(false)
		if err := l.reencryptOldKeyRecords(l.ctx, h.KeyChange); err != nil && l.ctx.Err() == nil {
			l.logger.Warn("re-encryption failed and will be retried: keep the previous keys", "error", err)
			sleep(l.ctx, reencryptRetry)
		}
	})
}

// reencryptOldKeyRecords rewrites all records that use a previous key. It then clears the head's KeyChange, unless a
// server has written with another key meanwhile.
func (l *Log) reencryptOldKeyRecords(ctx context.Context, keyChange uint64) error {
	for after, more := "", true; more; more = after != "" {
		page, next, err := l.config.Store.Scan(ctx, after, sweepPage)
		if err != nil {
			return err
		}
		for _, r := range page {
			if err := l.reencryptRecord(ctx, r); err != nil {
				return fmt.Errorf("re-encrypt %s: %w", r.Name, err)
			}
		}
		after = next
	}
	_, err := l.updateHead(ctx, func(next *logHead) bool {
		unchanged := next.KeyChange == keyChange
		next.KeyChange = 0
		return unchanged
	})
	return err
}

// reencryptRecord rewrites a record other than the head with the current key. That changes the record's version, so
// compaction's conditional delete misses a rewritten entry, and sweepOrphanRecords deletes it instead.
func (l *Log) reencryptRecord(ctx context.Context, r Record) error {
	kind, _, _ := strings.Cut(r.Name, "/")
	if kind != "entry" && kind != "part" && kind != priorityName && kind != lagName {
		return nil
	}
	if encryption.KeyID(r.Value) == l.config.Keys.ID() {
		return nil
	}
	value, err := l.config.Keys.Open(r.Value, r.Name)
	if err != nil {
		return err
	}
	if _, err := l.store.Put(ctx, r.Name, value, r.Version); !errors.Is(err, ErrChanged) {
		return err
	}
	return nil // deleted or rewritten by another server
}
