package appdb

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Bounds of a TimestampUpdate. They are part of the log format.
const (
	maxTimestampChanges    = 2
	maxTimestampFieldBytes = 64
)

const (
	// maxRewriteWork bounds the decoding of a Rewrite's value.
	maxRewriteWork = MaxWork / MaxBatchTouches
	// maxGrownRewriteWork bounds it in a TouchBatch with a max_work, because a hash may have gained fields since. The
	// batch can exceed its max_work by one such value.
	maxGrownRewriteWork = MaxPipelineWork
)

func isCheapToRewrite(v keyspace.Value) bool {
	return valueCost(v.Type(), keyspace.ElementCount(v), v.Size()) <= maxRewriteWork
}

// rewriteCost is the work of UpdateTimestamps for a value, which it decodes, hashes and encodes.
func rewriteCost(v keyspace.Value) keyspace.Work {
	decoding := valueCost(v.Type(), keyspace.ElementCount(v), v.Size())
	return loadCost + sessionLoadCost + decoding + keyspace.Work(v.Size())*digestByteCost + encodingCost(v)
}

// Rewrite is an unconditional command that replaces the string of a session key, or one field of its hash, by text of
// the same length. The session keeps its owner and TTL.
type Rewrite struct {
	Field    string // of a hash
	Old, New string
	touch    Touch
}

// newRewrite returns nil unless the whole transaction is a Rewrite of k.
func (o *overlay) newRewrite(k *txKey) *Rewrite {
	if len(o.tx.Operations) != 1 || len(o.keys) != 1 || !o.isUnconditional() {
		return nil
	}
	if k.Value.Type() != k.session.value.Type() || !isCheapToRewrite(k.Value) {
		return nil
	}
	if k.Value.Type() == keyspace.TypeString && k.Value.Size() != k.session.value.Size() {
		return nil
	}
	var field string
	if k.Value.Type() == keyspace.TypeHash {
		if len(o.args) != 3 { // key, field and value
			return nil
		}
		field = o.args[1]
	}
	before, after := stringOrField(reveal(k.session.value), field), stringOrField(reveal(k.Value), field)
	if len(before) != len(after) || before == "" {
		return nil
	}
	touch := o.newTouch(k)
	touch.Work = rewriteCost(k.Value)
	return &Rewrite{Field: field, Old: before, New: after, touch: touch}
}

// DeferRewrite turns the Rewrite into a touch, so that the transaction no longer needs the log. changes must turn its
// old text into the new one. It does nothing if they are empty or exceed the bounds of a TimestampUpdate.
func (d *DryRunResult) DeferRewrite(changes []*fsmpb.TimestampChange) {
	digest := sha256.Sum256([]byte(d.Rewrite.New))
	touch := d.Rewrite.touch
	touch.Timestamps = &fsmpb.TimestampUpdate{Field: []byte(d.Rewrite.Field), Digest: digest[:], Changes: changes}
	if CheckTimestampUpdate(touch.Timestamps) == nil {
		d.NeedsLog = false
		d.Touches = []Touch{touch}
	}
}

// CheckTimestampUpdate validates u, which may be nil.
func CheckTimestampUpdate(u *fsmpb.TimestampUpdate) *session.Error {
	if u == nil {
		return nil
	}
	err := cmp.Or(
		check.LenRange("field", u.Field, 0, maxTimestampFieldBytes),
		check.Len("digest", u.Digest, sha256.Size),
		check.That("changes", len(u.Changes) > 0, "are missing"),
		check.Count("changes", len(u.Changes), maxTimestampChanges),
	)
	for _, c := range u.Changes {
		err = cmp.Or(err,
			check.LenRange("changes.new", c.New, 1, contract.MaxTimestampBytes),
			check.Len("changes.old", c.Old, len(c.New)),
			check.That("changes.new", bytes.Compare(c.Old, c.New) < 0, "is not later than old"),
		)
	}
	return err
}

// UpdateTimestamps applies a valid update to an active session, and returns its work. It emits no notification and
// aborts no watching transaction, because the save was acknowledged before any WATCH that is in effect. If limited is
// set and the value exceeds maxGrownRewriteWork, it changes nothing, and done is false.
func (t *Table) UpdateTimestamps(s Session, u *fsmpb.TimestampUpdate, limited bool) (_ keyspace.Work, done bool) {
	o := t.newView(t.ApplicationOf(s.Group))
	if limited {
		o.maxWork = loadCost + sessionLoadCost + maxGrownRewriteWork
	}
	k := o.loadKey(t.keyOf(s))
	if limited && errors.Is(o.err, ErrTooMuchWork) {
		return o.work, false
	}
	if o.err != nil || k.Value == nil {
		return o.work, true
	}
	work := rewriteCost(k.Value)
	o.rewriteTimestamps(s, k, u)
	return work, true
}

// rewriteTimestamps applies u to the loaded key of s, unless a later write has superseded it.
func (o *overlay) rewriteTimestamps(s Session, k *txKey, u *fsmpb.TimestampUpdate) {
	text, ok := advanceTimestamps(stringOrField(k.Value, string(u.Field)), u)
	if !ok {
		return
	}
	if hash, isHash := k.Value.(keyspace.Hash); isHash {
		k.Value = hash.With(string(u.Field), text)
	} else {
		k.Value = keyspace.String(text)
	}
	o.encodeSession(k)
	if o.err != nil || o.validateSession(k) != nil {
		return
	}
	o.t.sessions.Rewrite(s.Ref, Content{
		Key: s.Key, Name: string(s.Name), Location: o.t.groups.Location(s.Group), Value: k.stored, Timer: s.Timer,
	})
}

// stringOrField returns a string value or a field of a hash, and "" for other types and missing fields.
func stringOrField(v keyspace.Value, field string) string {
	if hash, ok := v.(keyspace.Hash); ok {
		text, _ := hash.Get(field)
		return text
	}
	text, _ := v.(keyspace.String)
	return string(text)
}

// advanceTimestamps returns the text that u saved. ok is false if another write has changed other bytes of stored, or
// has set a timestamp back or further ahead.
func advanceTimestamps(stored string, u *fsmpb.TimestampUpdate) (saved string, ok bool) {
	text := []byte(stored)
	for _, k := range u.Changes {
		if uint64(k.Offset)+uint64(len(k.New)) > uint64(len(text)) {
			return "", false
		}
		timestamp := text[k.Offset:][:len(k.New)]
		if bytes.Compare(timestamp, k.Old) < 0 || bytes.Compare(timestamp, k.New) > 0 {
			return "", false
		}
		copy(timestamp, k.New)
	}
	return string(text), sha256.Sum256(text) == [sha256.Size]byte(u.Digest)
}
