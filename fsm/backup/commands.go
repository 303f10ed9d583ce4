package backup

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// recordBytes is the encoding overhead of a record: its tag and length.
	recordBytes = 4
	// commandBytes is the encoding overhead of a command: tags, lengths and the restore number.
	commandBytes = 32
)

// Options control how the sessions of a backup are restored.
type Options struct {
	Origin string // names the backup in the log; at most fsm.MaxOriginBytes
	// DropSessions omits the sessions and the plain keys, which may be unrecognised sessions. Application keys stay.
	DropSessions bool
	// Restart discards the cluster's current state. Otherwise the cluster must be empty.
	Restart bool
	// Extend adds the time since the backup to all session timestamps. Otherwise it counts as idle time.
	// That time is negative if the backup is from the future by the target's clock.
	Extend bool
	// WallOffset is that of the target cluster.
	WallOffset fsm.WallOffset
	// Owner maps the node that owns a node-local session in the backup to a node of the target cluster; nil = keep the
	// node.
	Owner func(node string) string
}

// Importer restores the state of a backup into a cluster through log commands:
//
//  1. Begin: the cluster discards its state and stops serving.
//  2. Import: policy history, users, sessions, plain keys.
//  3. Finish: the cluster serves again.
//
// An Importer is not safe for concurrent use.
type Importer struct {
	// The counts that Import has sent.
	Accounts, Sessions int
	TimedOut           int // sessions skipped because they expired since the backup

	source  *fsm.Export
	options Options
	target  fsm.MigrationStatus
	// clockShiftMS converts a time from the source's replicated clock to the target's. shiftMS also includes the effect
	// of Options.Extend, and is added to all session timestamps.
	clockShiftMS, shiftMS int64
}

// NewImporter returns an Importer that reads from the export of a backup.
func NewImporter(from *fsm.Export, o Options) *Importer {
	return &Importer{source: from, options: o}
}

// SealKeys returns the seal keys used by the values that Import sends.
func (c *Importer) SealKeys() []fsm.SealKey {
	keys, _ := c.source.Outline.SealKeys()
	if !c.options.DropSessions {
		return slices.DeleteFunc(keys, func(k fsm.SealKey) bool { return k.Uses == 0 })
	}
	needed := map[uint32]bool{}
	for u := range c.source.Users() {
		for _, value := range [][]byte{u.GetAccount().GetMd5Verifier(), u.GetSecondFactors().GetSealedTotpSecret()} {
			if id, _, sealed := fsm.SplitSealedValue(value); sealed {
				needed[id] = true
			}
		}
	}
	return slices.DeleteFunc(keys, func(k fsm.SealKey) bool { return !needed[k.ID] })
}

// BeginImportCommand returns the command that starts the restore. history must be the cluster's current restore
// counter: see fsm.Machine.RestoreGeneration.
func (c *Importer) BeginImportCommand(history uint64) *fsmpb.Command {
	begin := c.source.ClusterConfig()
	begin.Origin = c.options.Origin
	begin.Restart = c.options.Restart
	begin.History = history
	return &fsmpb.Command{Kind: &fsmpb.Command_BeginImport{BeginImport: begin}}
}

// Import passes the import commands to send, in the order in which they must be applied. into is the cluster's status
// after Begin. No command exceeds maxBytes, unless a single record does. Import stops at the first error from send.
func (c *Importer) Import(into fsm.MigrationStatus, maxBytes int, send func(*fsmpb.Command) error) error {
	c.target = into
	c.clockShiftMS = int64(c.source.Outline.WallOffset() - c.options.WallOffset)
	c.shiftMS = c.clockShiftMS
	if c.options.Extend {
		c.shiftMS = into.AtMS - c.source.Outline.ClockMS()
		c.clockShiftMS = min(c.clockShiftMS, c.shiftMS)
	}
	origin, id := c.options.Origin, into.RestoreNumber
	out := &commandSender{maxBytes: maxBytes - commandBytes - len(origin), send: send}
	sendAll(out, c.policyRevisions, func(batch []*fsmpb.StoredRevisions) *fsmpb.Command {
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
	return cmp.Or(out.err, c.source.Err())
}

func (c *Importer) policyRevisions(yield func(*fsmpb.StoredRevisions) bool) {
	for _, p := range c.source.PolicyRevisions() {
		for _, l := range p.Lifetimes {
			shift(c.shiftMS, &l.UntilMs)
		}
		if !yield(p) {
			return
		}
	}
}

func (c *Importer) users(yield func(*fsmpb.StoredUser) bool) {
	for u := range c.source.Users() {
		if u.Account != nil {
			c.Accounts++
			shift(c.clockShiftMS, &u.Account.CreatedMs)
			u.Account.Md5Verifier = c.remapSealKey(u.Account.Md5Verifier)
		}
		if f := u.SecondFactors; f != nil {
			f.SealedTotpSecret = c.remapSealKey(f.SealedTotpSecret)
		}
		if !yield(u) {
			return
		}
	}
}

func (c *Importer) sessions(yield func(*fsmpb.StoredSession) bool) {
	for s := range c.source.Sessions() {
		if c.options.DropSessions {
			if !c.isApplicationKey(s) {
				continue
			}
			s.Attributes = nil // Seals does not cover them
		}
		if s.DeadlineMS != 0 && s.DeadlineMS+c.shiftMS <= c.target.AtMS {
			c.TimedOut++
			continue
		}
		c.Sessions++
		c.shiftTimestamps(s.StoredSession)
		if s.Node != "" && c.options.Owner != nil {
			s.Node = c.options.Owner(s.Node)
		}
		for _, a := range s.Attributes {
			a.Value = c.remapSealKey(a.Value)
		}
		if !yield(s.StoredSession) {
			return
		}
	}
}

// keys iterates over the plain keys to restore, omitting bookkeeping about the old cluster's connections. Scripts and
// the keyspace notification setting are kept, because applications send them only when they start.
func (c *Importer) keys(yield func(*fsmpb.StoredKey) bool) {
	for k := range c.source.Keys() {
		shift(c.shiftMS, &k.ExpireAt)
		if c.keepsKey(k) && !yield(k) {
			return
		}
	}
}

func (c *Importer) keepsKey(k *fsmpb.StoredKey) bool {
	switch k.Db {
	case fsm.ScriptDatabase:
		return true
	case keyspace.SystemDatabase:
		return string(k.Name) == keyspace.NotifySetting
	case fsm.MetadataDatabase: // the times of scripts belong to the old cluster's clock
		return string(k.Name) == fsm.UsersRecognisedKey
	}
	return k.Db < keyspace.Databases && !c.options.DropSessions
}

func (c *Importer) tombstones(yield func(*fsmpb.Tombstone) bool) {
	for _, t := range c.source.Tombstones() {
		shift(c.shiftMS, &t.ExpireAt)
		if !yield(t) {
			return
		}
	}
}

// FinishImportCommand returns the last command. The cluster rejects it if its counts differ from what Import sent.
func (c *Importer) FinishImportCommand() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_FinishImport{FinishImport: &fsmpb.FinishImport{
		Origin: c.options.Origin, ImportId: c.target.RestoreNumber, Users: uint64(c.Accounts), Sessions: uint64(c.Sessions),
	}}}
}

// shiftTimestamps shifts a session's timestamps by the time since the backup.
func (c *Importer) shiftTimestamps(s *fsmpb.StoredSession) {
	shift(c.shiftMS, &s.CreatedMs, &s.LastUseMs, &s.LastActivityMs, &s.AuthMs)
	for _, k := range s.Retired {
		shift(c.shiftMS, &k.GraceMs)
	}
	if s.Device != nil {
		shift(c.shiftMS, &s.Device.KeyExpiryMs)
	}
	if s.Value != nil {
		shift(c.shiftMS, &s.Value.AccessMs)
	}
	if s.Claims != nil { // Extend does not vouch for what a provider or directory has said
		shift(c.clockShiftMS, &s.Claims.ExpiryMs, &s.Claims.RecheckMs)
	}
	if s.Provider != nil {
		shift(c.clockShiftMS, &s.Provider.DueMs)
	}
}

// shift adds byMS to timestamps. It leaves 0 (none) and values from fsm.MaxClockMS (never) unchanged. The results stay
// in the valid range, because one invalid record fails the restore after the cluster has dropped its state.
func shift(byMS int64, timestampsMS ...*int64) {
	for _, ms := range timestampsMS {
		if *ms != 0 && *ms < fsm.MaxClockMS {
			*ms = min(max(*ms+byMS, 1), fsm.MaxClockMS)
		}
	}
}

// remapSealKey rewrites a sealed value's key id to its id in the target cluster. Other values are returned unchanged.
func (c *Importer) remapSealKey(value []byte) []byte {
	key, sealed, ok := fsm.SplitSealedValue(value)
	if !ok {
		return value
	}
	return slices.Concat(fsm.SealedValueHeader(key+c.target.SealOffset), sealed)
}

// commandSender sends commands until the first error.
type commandSender struct {
	maxBytes int // of the records in one command
	send     func(*fsmpb.Command) error
	err      error
}

// sendAll sends records in as few commands as possible.
func sendAll[R interface{ SizeVT() int }](s *commandSender, records iter.Seq[R], command func([]R) *fsmpb.Command) {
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
