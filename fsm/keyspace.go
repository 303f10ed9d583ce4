package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Internal operations that a transaction may contain in addition to the Redis commands of package keyspace.
const (
	OpWatch          = "#watch"           // key → [token, exists]
	OpDeleteSessions = "#delete-sessions" // deletes a batch of sessions; replies whether any are left in the database
	opReclassify     = "#reclassify"      // see KeyInfo.ConvertToSessionOperation
	opTime           = "#time"            // see TimeOperation
)

// MaxPipelineWork is the work in bytes after which the rest of a pipeline is left for another call.
const MaxPipelineWork = 1 << 20

const errMalformedOperation keyspace.Error = "ERR malformed operation"

// TxOutcome is the result of a transaction. Its replies have encoded keys.
type TxOutcome struct {
	contract.TransactionResult
	// Conflict means that the transaction had no effect, because the data that a script read has changed, or another
	// transaction has reserved the keys.
	Conflict      bool
	HiddenPattern bool                   // see session.IncidentHiddenPattern
	Loaded        []*fsmpb.LoadedSession // the first few session keys that were read
}

// maxLoaded bounds TxOutcome.Loaded. A request that reads more sessions than this is assumed to be listing them.
const maxLoaded = 4

// authorizeApplication returns the application whose key a command presents.
func (s *state) authorizeApplication(c *fsmpb.Transact) (*application, *session.Error) {
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return nil, err
	}
	if app := s.findApplication(c.Application); app != nil && by.system {
		return app, nil
	}
	if s.callerSession.seq != 0 {
		if app := s.applicationOfKey(s.sessions.recs.At(s.callerSession.slot)); app != nil {
			return app, nil
		}
	}
	return nil, errMissingRole()
}

func (s *state) applyRedisTransactions(c *fsmpb.Transact, r *fsmpb.Result) *session.Error {
	a, err := s.authorizeApplication(c)
	if err != nil {
		return err
	}
	for _, i := range c.Incidents {
		s.countApplicationFailure(a, session.IncidentKind(i.Kind), i.Detail, i.Count)
	}
	if c.Ticket != 0 {
		s.putPlainKey(a, reservationDatabase, &kvstore.Item{Hash: reservationKeyForTicket(c.Ticket)})
	}
	results, work := &fsmpb.TransactResult{}, 0
	r.Payload = &fsmpb.Result_Transact{Transact: results}
	for _, tx := range c.Transactions {
		o := s.newOverlay(a, s.ClockMS, c.MaxValueBytes)
		out := o.run(tx)
		valid := out.Err == nil && !out.Aborted
		if out.Conflict || valid && a.tables[reservationDatabase].Len > 0 && o.writesData() &&
			s.hasEarlierKeyReservation(a, o.accessedKeySet(), c.Ticket) {
			results.Ticket = s.reserveKeysForRetry(a, o.accessedKeySet(), c.Ticket)
			return nil
		}
		if valid {
			if err := o.commit(); err != nil {
				out.TransactionResult = contract.TransactionResult{Err: err}
			}
		}
		if s.awaited {
			results.Outcomes = append(results.Outcomes, out.toProto())
		}
		if work += o.work; work > MaxPipelineWork {
			return nil
		}
	}
	return nil
}

func (o *txOverlay) writesData() bool {
	return slices.ContainsFunc(o.cells, func(c *txKeyEntry) bool { return c.dirty && c.db < keyspace.Databases })
}

// run executes a transaction on the overlay.
func (o *txOverlay) run(tx *fsmpb.Transaction) (out TxOutcome) {
	o.txExecutionState = txExecutionState{tx: tx}
	if tx.Generation != 0 && tx.Generation != o.app.generation {
		o.fail(ErrOldGeneration)
	}
	if tx.NowMs > 0 {
		o.now = min(tx.NowMs, MaxClockMS)
	}
	if out.Aborted = slices.ContainsFunc(tx.Watches, o.isWatchInvalidated); out.Aborted && o.err == nil {
		return out
	}
	out.Replies = make([]keyspace.Reply, len(tx.Operations))
	for i, op := range tx.Operations {
		out.Replies[i] = o.execute(op)
	}
	if o.err != nil {
		return TxOutcome{TransactionResult: contract.TransactionResult{Err: o.err}}
	}
	if len(tx.Digest) > 0 {
		out.Conflict, out.Replies = !bytes.Equal(digestReplies(out.Replies), tx.Digest), nil
	}
	if o.isScriptTimeStale() {
		out.Conflict = true
	}
	out.HiddenPattern = o.hiddenPattern
	for _, c := range o.cells {
		if c.read && c.isSession && len(out.Loaded) < maxLoaded {
			loaded := &fsmpb.LoadedSession{Db: uint32(c.db), Fingerprint: KeyFingerprint(c.hash)}
			if out.Loaded = append(out.Loaded, loaded); c.session != nil {
				loaded.Seq = c.session.seq
			}
		}
	}
	return out
}

// KeyFingerprint abbreviates the hash of a session key for fsmpb.LoadedSession.
func KeyFingerprint(hash session.KeyHash) uint64 { return readUint64At(hash[:], 0) }

// execute runs one operation. The reply is meaningless if o.err is set afterwards.
func (o *txOverlay) execute(op *fsmpb.Operation) keyspace.Reply {
	args := make([]string, len(op.Args))
	for i, arg := range op.Args {
		if args[i] = string(arg); len(arg) > contract.MaxApplicationValueBytes {
			o.fail(ErrValueTooLarge(o.maxValueBytes))
		}
	}
	if op.Db > ScriptDatabase {
		o.fail(errMalformedOperation)
	}
	if o.err != nil {
		return keyspace.Reply{}
	}
	o.op, o.command, o.args, o.hints, o.source = op, keyspace.Lookup(op.Name), args, op.Hints, nil
	reply, err := txDatabase{o, int(op.Db)}.dispatch(args)
	if err != nil {
		reply = keyspace.ErrorReply(err)
	}
	_ = o.Charge(reply.Size()) // the error rejects the transaction
	return reply
}

func (d txDatabase) dispatch(args []string) (keyspace.Reply, error) {
	switch name := d.op.Name; {
	case d.command != nil:
		if err := d.command.CheckArity(args); err != nil {
			return keyspace.Reply{}, err
		}
		return d.command.Run(d, args)
	case name == OpWatch && len(args) == 1:
		return d.watch(args[0]), nil
	case name == opReclassify && len(args) == 2 && len(d.hints) == 1:
		return d.convertToSessionKey(args[0], args[1], d.hints[0]), nil
	case name == opTime && len(args) == 1:
		return d.time(args[0])
	case name == OpDeleteSessions:
		return keyspace.Int(int(boolToByte(d.deleteSessions()))), nil
	}
	return keyspace.Reply{}, errMalformedOperation
}

func digestReplies(replies []keyspace.Reply) []byte {
	h := sha256.New()
	hashReplies(h, nil, replies...)
	return h.Sum(nil)
}

// hashReplies returns its scratch buffer for reuse.
func hashReplies(h hash.Hash, buffer []byte, replies ...keyspace.Reply) []byte {
	for _, r := range replies {
		buffer = appendUint64s(buffer[:0], uint64(r.Kind), uint64(r.Int), uint64(len(r.Str)), uint64(len(r.Elems)))
		buffer = append(buffer, r.Str...)
		h.Write(buffer)
		buffer = hashReplies(h, buffer, r.Elems...)
	}
	return buffer
}

func (o TxOutcome) toProto() *fsmpb.Outcome {
	out := &fsmpb.Outcome{
		Replies: repliesToProto(o.Replies), Aborted: o.Aborted, HiddenPattern: o.HiddenPattern, Loaded: o.Loaded,
	}
	if o.Err != nil {
		out.Error = o.Err.Error()
	}
	return out
}

// TxOutcomeFromProto converts an outcome from the log.
func TxOutcomeFromProto(o *fsmpb.Outcome) TxOutcome {
	out := TxOutcome{HiddenPattern: o.HiddenPattern, Loaded: o.Loaded}
	if out.Replies, out.Aborted = repliesFromProto(o.Replies), o.Aborted; o.Error != "" {
		out.Err = keyspace.Error(o.Error)
	}
	return out
}

func repliesToProto(replies []keyspace.Reply) (out []*fsmpb.Reply) {
	for _, r := range replies {
		out = append(out, &fsmpb.Reply{Kind: uint32(r.Kind), Int: r.Int, Str: []byte(r.Str), Elems: repliesToProto(r.Elems)})
	}
	return out
}

func repliesFromProto(replies []*fsmpb.Reply) (out []keyspace.Reply) {
	for _, r := range replies {
		out = append(out, keyspace.Reply{
			Kind: keyspace.Kind(r.Kind), Int: r.Int, Str: string(r.Str), Elems: repliesFromProto(r.Elems),
		})
	}
	return out
}

// WATCH stores a marker with a random token under the key's hash in watchDatabase, and each write of the key deletes
// the marker. So EXEC detects even a missing key that was set and deleted again, and unwatched keys need no version.
// Expiry, eviction, revocation and FLUSHDB show in whether the key exists.

// watch implements OpWatch.
func (d txDatabase) watch(key string) keyspace.Reply {
	c := d.lookup(key)
	marker := d.loadKey(decodedRedisKey{databaseKeyHash: databaseKeyHash{watchDatabase, c.hash}})
	token, ok := marker.Value.(keyspace.String)
	if !ok {
		token = keyspace.String(appendUint64s(nil, d.random().Uint64()))
	}
	marker.Entry = keyspace.Entry{Value: token, ExpireAt: d.now + contract.WatchTimeout.Milliseconds()}
	marker.dirty = true
	return keyspace.Array(keyspace.Int(int64(parseWatchToken(string(token)))),
		keyspace.Int(int(boolToByte(c.Value != nil))))
}

func parseWatchToken(token string) uint64 { return readUint64At([]byte(token), 0) }

func (o *txOverlay) isWatched(c *txKeyEntry) bool {
	return c.db < keyspace.Databases && o.app.tables[watchDatabase].Get(c.hash) != nil
}

func (o *txOverlay) isWatchInvalidated(w *fsmpb.Watch) bool {
	if w.Db >= keyspace.Databases {
		return true
	}
	c := txDatabase{o, int(w.Db)}.lookup(string(w.Key))
	marker := o.app.tables[watchDatabase].Get(c.hash)
	return marker == nil || parseWatchToken(stringValueOrEmpty(marker)) != w.Token || c.isStored() != w.Existed
}

// Scripts run optimistically, so on a hot key the node that applies entries first would always win. A script that
// loses therefore reserves its keys and gets a ticket. Later writers of those keys get tickets, too, and retry in
// ticket order. Reservations only affect fairness: correctness rests on the digest of the replies.
const (
	reservationMS   = 1500 // exceeds a script's timeout, and bounds the wait for a node that has failed
	maxReservations = 256
	maxReservedKeys = 64 // more count as all keys
)

// txKeySet is the set of keys of a transaction. It is stored as one byte of flags, and four bytes for each key's hash
// and each time bucket.
type txKeySet []byte

const (
	claimByScript = 1 << iota // the transaction runs a script; two claims conflict only if at least one has this flag
	claimAllKeys
)

func (o *txOverlay) accessedKeySet() txKeySet {
	c := txKeySet{claimByScript * boolToByte(len(o.tx.Digest) > 0)}
	if o.scanned || len(o.cells) > maxReservedKeys {
		return txKeySet{c[0] | claimAllKeys}
	}
	for _, cell := range o.cells {
		if cell.db < keyspace.Databases {
			c = append(c, cell.hash[:4]...)
		}
	}
	for _, bucket := range o.timeBuckets() {
		c = append(c, bucket, 0, 0, 0)
	}
	return c
}

func (c txKeySet) conflicts(other txKeySet) bool {
	if len(c) == 0 || len(other) == 0 || (c[0]|other[0])&claimByScript == 0 {
		return false
	}
	for mine := range slices.Chunk(c[1:], 4) {
		for theirs := range slices.Chunk(other[1:], 4) {
			if string(mine) == string(theirs) {
				return true
			}
		}
	}
	return (c[0]|other[0])&claimAllKeys != 0
}

// reservationKeyForTicket orders reservations by ticket.
func reservationKeyForTicket(ticket uint64) (hash [32]byte) {
	binary.BigEndian.PutUint64(hash[:], ticket)
	return hash
}

// hasEarlierKeyReservation reports whether the keys in c conflict with a reservation that is ahead of ticket in the
// queue. Ticket 0 is behind all reservations.
func (s *state) hasEarlierKeyReservation(a *application, c txKeySet, ticket uint64) bool {
	for it := range a.tables[reservationDatabase].All() {
		if ticket != 0 && binary.BigEndian.Uint64(it.Hash[:]) >= ticket {
			break
		}
		if !it.Expired(s.ClockMS) && c.conflicts(txKeySet(stringValueOrEmpty(it))) {
			return true
		}
	}
	return false
}

// reserveKeysForRetry reserves keys for a transaction's retry, or renews the reservation. It returns the ticket that
// gives its queue position, or 0 if there are too many reservations.
func (s *state) reserveKeysForRetry(a *application, c txKeySet, ticket uint64) uint64 {
	if a.tables[reservationDatabase].Len >= maxReservations {
		return 0
	}
	if ticket == 0 {
		ticket = s.nextVersion()
	}
	entry := keyspace.Entry{Value: keyspace.String(c), ExpireAt: s.ClockMS + reservationMS}
	s.putPlainKey(a, reservationDatabase, &kvstore.Item{Hash: reservationKeyForTicket(ticket), Entry: entry})
	return ticket
}

// IsKeyReservationBlocked reports whether the key reservation with this ticket (queue number) must still wait for an
// earlier one. The result changes only when a log entry is applied.
func (m *Machine) IsKeyReservationBlocked(application string, ticket uint64) bool {
	return withReadLock(m, func(s *state) bool {
		a := s.findApplication(application)
		return a != nil && s.hasEarlierKeyReservation(a,
			txKeySet(stringValueOrEmpty(a.tables[reservationDatabase].Get(reservationKeyForTicket(ticket)))), ticket)
	})
}
