package backup

import (
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/keyspace"
)

const (
	// recordBytes is what a record of a command takes beside its own bytes: its tag and length.
	recordBytes = 4
	// commandBytes is what a command takes beside its records: tags, lengths, the number of the filling.
	commandBytes = 32
)

// Options say what becomes of the sessions of a backup.
type Options struct {
	Origin string // names the backup in the log; at most fsm.MaxOriginBytes
	// DropSessions omits the sessions and the plain keys, which may be unrecognised sessions. Application keys stay.
	DropSessions bool
	// Restart lets the cluster forget what it holds. Otherwise it must be empty.
	Restart bool
	// Extend adds the time since the backup to all instants of sessions. Otherwise it counts as time without use.
	Extend bool
	// Owner returns who owns a session that a node owned; nil = the same node.
	Owner func(node string) string
}

// Content brings the state of a backup into a cluster, by commands of the log:
//
//  1. Begin. The cluster forgets what it holds and serves nobody.
//  2. Fill: policies' history, users, sessions, plain keys.
//  3. Finish. The cluster serves again.
//
// Content is for one goroutine.
type Content struct {
	// What Fill has sent.
	Accounts, Sessions int
	TimedOut           int // sessions left out, because they have timed out since the backup

	from    *fsm.Machine
	options Options
	into    fsm.Moving
	laterMS int64 // is added to all instants of sessions
}

// NewContent reads from a machine that nobody changes.
func NewContent(from *fsm.Machine, o Options) *Content {
	return &Content{from: from, options: o}
}

// Seals gives the keys with which the values are sealed that Fill sends.
func (c *Content) Seals() []fsm.SealKey {
	keys, _ := c.from.SealKeys()
	if !c.options.DropSessions {
		return slices.DeleteFunc(keys, func(k fsm.SealKey) bool { return k.Uses == 0 })
	}
	needed := map[uint32]bool{}
	for u := range c.from.ExportUsers() {
		if id, _, sealed := fsm.CutSealed(u.GetAccount().GetMd5Verifier()); sealed {
			needed[id] = true
		}
	}
	return slices.DeleteFunc(keys, func(k fsm.SealKey) bool { return !needed[k.ID] })
}

// Begin is the command that begins. It holds for the present history of the cluster alone: see fsm.Machine.History.
func (c *Content) Begin(history uint64) *fsmpb.Command {
	begin := c.from.ExportCluster()
	begin.Origin, begin.Restart, begin.History = c.options.Origin, c.options.Restart, history
	return &fsmpb.Command{Kind: &fsmpb.Command_BeginImport{BeginImport: begin}}
}

// Fill hands out the commands that fill the cluster, to be applied in this order. into is what the cluster says of
// itself after Begin. No command takes more than maxBytes, unless a single record does. Fill ends with the first error
// of send.
func (c *Content) Fill(into fsm.Moving, maxBytes int, send func(*fsmpb.Command) error) error {
	if c.into = into; c.options.Extend {
		c.laterMS = max(0, into.AtMS-c.from.ClockMS())
	}
	origin, id := c.options.Origin, into.Filling
	out := &sender{maxBytes: maxBytes - commandBytes - len(origin), send: send}
	sendAll(out, c.revisions, func(batch []*fsmpb.StoredRevisions) *fsmpb.Command {
		m := &fsmpb.ImportRevisions{Origin: origin, ImportId: id, Policies: batch}
		return &fsmpb.Command{Kind: &fsmpb.Command_ImportRevisions{ImportRevisions: m}}
	})
	sendAll(out, c.users, func(batch []*fsmpb.StoredUser) *fsmpb.Command {
		m := &fsmpb.ImportUsers{Origin: origin, ImportId: id, Users: batch}
		return &fsmpb.Command{Kind: &fsmpb.Command_ImportUsers{ImportUsers: m}}
	})
	sendAll(out, c.sessions, func(batch []*fsmpb.StoredSession) *fsmpb.Command {
		m := &fsmpb.ImportSessions{Origin: origin, ImportId: id, Sessions: batch}
		return &fsmpb.Command{Kind: &fsmpb.Command_ImportSessions{ImportSessions: m}}
	})
	sendAll(out, c.keys, func(batch []*fsmpb.StoredKey) *fsmpb.Command {
		m := &fsmpb.ImportKeys{Origin: origin, ImportId: id, Keys: batch}
		return &fsmpb.Command{Kind: &fsmpb.Command_ImportKeys{ImportKeys: m}}
	})
	sendAll(out, c.tombstones, func(batch []*fsmpb.Tombstone) *fsmpb.Command {
		m := &fsmpb.ImportKeys{Origin: origin, ImportId: id, Tombstones: batch}
		return &fsmpb.Command{Kind: &fsmpb.Command_ImportKeys{ImportKeys: m}}
	})
	return out.err
}

func (c *Content) revisions(yield func(*fsmpb.StoredRevisions) bool) {
	for _, p := range c.from.ExportRevisions() {
		for _, l := range p.Lifetimes {
			l.UntilMs += c.laterMS
		}
		if !yield(p) {
			return
		}
	}
}

func (c *Content) users(yield func(*fsmpb.StoredUser) bool) {
	for u := range c.from.ExportUsers() {
		if u.Account != nil {
			c.Accounts++
			u.Account.Md5Verifier = c.resealed(u.Account.Md5Verifier)
		}
		if !yield(u) {
			return
		}
	}
}

func (c *Content) sessions(yield func(*fsmpb.StoredSession) bool) {
	for s := range c.from.ExportSessions() {
		if c.options.DropSessions {
			if !c.isApplicationKey(s) {
				continue
			}
			s.Attributes = nil // Seals does not cover them
		}
		if s.DeadlineMS != 0 && s.DeadlineMS+c.laterMS <= c.into.AtMS {
			c.TimedOut++
			continue
		}
		c.Sessions++
		c.extend(s.StoredSession)
		if s.Node != "" && c.options.Owner != nil {
			s.Node = c.options.Owner(s.Node)
		}
		for _, a := range s.Attributes {
			a.Value = c.resealed(a.Value)
		}
		if !yield(s.StoredSession) {
			return
		}
	}
}

// keys omits what belongs to the connections of the old cluster. Scripts and the notification setting stay, because
// applications send them only when they start.
func (c *Content) keys(yield func(*fsmpb.StoredKey) bool) {
	snapshot := c.from.Snapshot()
	defer snapshot.Release()
	for k := range snapshot.Keys() {
		if k.ExpireAt != 0 && k.ExpireAt < fsm.MaxClockMS {
			k.ExpireAt += c.laterMS
		}
		keep := k.Db < keyspace.Databases && !c.options.DropSessions || k.Db == fsm.ScriptDatabase ||
			k.Db == keyspace.SystemDatabase && string(k.Name) == keyspace.NotifySetting
		if keep && !yield(k) {
			return
		}
	}
}

func (c *Content) tombstones(yield func(*fsmpb.Tombstone) bool) {
	for _, t := range c.from.ExportTombstones() {
		if t.ExpireAt += c.laterMS; !yield(t) {
			return
		}
	}
}

// Finish is the command that ends the filling. The cluster refuses it if it does not hold what Fill has sent.
func (c *Content) Finish() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_FinishImport{FinishImport: &fsmpb.FinishImport{
		Origin: c.options.Origin, ImportId: c.into.Filling, Users: uint64(c.Accounts), Sessions: uint64(c.Sessions),
	}}}
}

// extend makes the time since the backup as if it had not passed.
func (c *Content) extend(s *fsmpb.StoredSession) {
	for _, instant := range []*int64{&s.CreatedMs, &s.LastUseMs, &s.LastActivityMs, &s.AuthMs} {
		*instant += c.laterMS
	}
	for _, k := range s.Retired {
		if k.GraceMs != 0 {
			k.GraceMs += c.laterMS
		}
	}
	if s.Device != nil {
		s.Device.KeyExpiryMs += c.laterMS
	}
}

// resealed gives a sealed value the id that its key has in the cluster. It leaves other values as they are.
func (c *Content) resealed(value []byte) []byte {
	key, sealed, ok := fsm.CutSealed(value)
	if !ok {
		return value
	}
	return slices.Concat(fsm.SealHeader(key+c.into.SealOffset), sealed)
}

// sender sends commands until the first error.
type sender struct {
	maxBytes int // of the records in one command
	send     func(*fsmpb.Command) error
	err      error
}

// sendAll sends records in as few commands as possible.
func sendAll[R interface{ SizeVT() int }](s *sender, records iter.Seq[R], command func([]R) *fsmpb.Command) {
	var batch []R
	var bytes int
	flush := func() {
		if len(batch) > 0 && s.err == nil {
			s.err = s.send(command(batch))
		}
		batch, bytes = nil, 0
	}
	for r := range records {
		size := r.SizeVT() + recordBytes
		if len(batch) == fsm.MaxImport || bytes+size > s.maxBytes {
			flush()
		}
		if s.err != nil {
			return
		}
		batch, bytes = append(batch, r), bytes+size
	}
	flush()
}
