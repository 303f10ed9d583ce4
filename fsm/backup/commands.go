package backup

import (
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
	cluster fsm.ExportedCluster
	options Options
	into    fsm.Moving
	laterMS int64 // is added to all instants of sessions
}

// NewContent reads from a machine that nobody changes.
func NewContent(from *fsm.Machine, o Options) *Content {
	return &Content{from: from, cluster: from.ExportCluster(), options: o}
}

// Seals gives the keys with which the values are sealed that Fill sends.
func (c *Content) Seals() (keys []fsm.SealKey, err error) {
	inUse := func(k fsm.SealKey) bool { return k.Uses > 0 }
	if c.options.DropSessions {
		needed := map[uint32]bool{}
		for cursor, more := "", true; more; more = cursor != "" {
			page, next, err := c.from.ExportUsers(cursor, fsm.MaxImport)
			if err != nil {
				return nil, err
			}
			for _, u := range page {
				if id, _, sealed := fsm.CutSealed(u.GetAccount().GetMd5Verifier()); sealed {
					needed[id] = true
				}
			}
			cursor = next
		}
		inUse = func(k fsm.SealKey) bool { return needed[k.ID] }
	}
	for _, k := range c.cluster.Seals {
		if inUse(k) {
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// Begin is the command that begins. It holds for the present history of the cluster alone: see fsm.Machine.History.
func (c *Content) Begin(history uint64) *fsmpb.Command {
	begin := c.cluster.BeginImport(c.options.Origin)
	begin.Restart, begin.History = c.options.Restart, history
	return &fsmpb.Command{Kind: &fsmpb.Command_BeginImport{BeginImport: begin}}
}

// Fill hands out the commands that fill the cluster, to be applied in this order. into is what the cluster says of
// itself after Begin. No command takes more than maxBytes, unless a single record does. Fill ends with the first error
// of send.
func (c *Content) Fill(into fsm.Moving, maxBytes int, send func(*fsmpb.Command) error) error {
	if c.into = into; c.options.Extend {
		c.laterMS = max(0, into.AtMS-c.from.ClockMS())
	}
	maxBytes -= commandBytes + len(c.options.Origin)
	history := newParcel(maxBytes, func(some []*fsmpb.StoredRevisions) error {
		return send(&fsmpb.Command{Kind: &fsmpb.Command_ImportRevisions{ImportRevisions: &fsmpb.ImportRevisions{
			Origin: c.options.Origin, ImportId: into.Filling, Policies: some,
		}}})
	})
	for _, p := range c.cluster.PolicyHistory(c.laterMS) {
		if err := history.add(p); err != nil {
			return err
		}
	}
	if err := history.flush(); err != nil {
		return err
	}
	if err := c.fillUsers(maxBytes, send); err != nil {
		return err
	}
	if err := c.fillSessions(maxBytes, send); err != nil {
		return err
	}
	if err := c.fillKeys(maxBytes, send); err != nil {
		return err
	}
	return c.fillTombstones(maxBytes, send)
}

func (c *Content) fillTombstones(maxBytes int, send func(*fsmpb.Command) error) error {
	tombstones := newParcel(maxBytes, func(some []*fsmpb.Tombstone) error {
		return send(&fsmpb.Command{Kind: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{
			Origin: c.options.Origin, ImportId: c.into.Filling, Tombstones: some,
		}}})
	})
	for _, t := range c.from.ExportTombstones() {
		t.ExpireAt += c.laterMS
		if err := tombstones.add(t); err != nil {
			return err
		}
	}
	return tombstones.flush()
}

// fillKeys omits what belongs to the connections of the old cluster. Scripts and the notification setting stay, because
// applications send them only when they start.
func (c *Content) fillKeys(maxBytes int, send func(*fsmpb.Command) error) error {
	keys := newParcel(maxBytes, func(some []*fsmpb.StoredKey) error {
		return send(&fsmpb.Command{Kind: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{
			Origin: c.options.Origin, ImportId: c.into.Filling, Keys: some,
		}}})
	})
	snapshot := c.from.Snapshot()
	defer snapshot.Release()
	for k := range snapshot.Keys() {
		if k.ExpireAt != 0 && k.ExpireAt < fsm.MaxClockMS {
			k.ExpireAt += c.laterMS
		}
		if k.Db < keyspace.Databases && !c.options.DropSessions || k.Db == fsm.ScriptDatabase ||
			k.Db == keyspace.SystemDatabase && string(k.Name) == keyspace.NotifySetting {
			if err := keys.add(k); err != nil {
				return err
			}
		}
	}
	return keys.flush()
}

func (c *Content) fillUsers(maxBytes int, send func(*fsmpb.Command) error) error {
	users := newParcel(maxBytes, func(some []*fsmpb.StoredUser) error {
		return send(&fsmpb.Command{Kind: &fsmpb.Command_ImportUsers{ImportUsers: &fsmpb.ImportUsers{
			Origin: c.options.Origin, ImportId: c.into.Filling, Users: some,
		}}})
	})
	for cursor, more := "", true; more; more = cursor != "" {
		page, next, err := c.from.ExportUsers(cursor, fsm.MaxImport)
		if err != nil {
			return err
		}
		for _, u := range page {
			if u.Account != nil {
				c.Accounts++
				u.Account.Md5Verifier = c.resealed(u.Account.Md5Verifier)
			}
			if err := users.add(u); err != nil {
				return err
			}
		}
		cursor = next
	}
	return users.flush()
}

func (c *Content) fillSessions(maxBytes int, send func(*fsmpb.Command) error) error {
	sessions := newParcel(maxBytes, func(some []*fsmpb.StoredSession) error {
		return send(&fsmpb.Command{Kind: &fsmpb.Command_ImportSessions{ImportSessions: &fsmpb.ImportSessions{
			Origin: c.options.Origin, ImportId: c.into.Filling, Sessions: some,
		}}})
	})
	for after, done := uint64(0), false; !done; {
		var page []fsm.ExportedSession
		page, after, done = c.from.ExportSessions(after, fsm.MaxImport)
		for _, s := range page {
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
			if err := sessions.add(s.StoredSession); err != nil {
				return err
			}
		}
	}
	return sessions.flush()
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

// parcel gathers records until a command is full.
type parcel[R interface{ SizeVT() int }] struct {
	most    int // bytes
	send    func([]R) error
	records []R
	bytes   int
}

func newParcel[R interface{ SizeVT() int }](most int, send func([]R) error) *parcel[R] {
	return &parcel[R]{most: most, send: send}
}

func (p *parcel[R]) add(r R) error {
	size := r.SizeVT() + recordBytes
	if len(p.records) == fsm.MaxImport || p.bytes+size > p.most {
		if err := p.flush(); err != nil {
			return err
		}
	}
	p.records, p.bytes = append(p.records, r), p.bytes+size
	return nil
}

func (p *parcel[R]) flush() error {
	if len(p.records) == 0 {
		return nil
	}
	some := p.records
	p.records, p.bytes = nil, 0
	return p.send(some)
}
