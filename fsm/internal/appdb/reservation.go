package appdb

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Scripts run optimistically, so on a hot key the node that applies entries first would always win. A script that
// loses therefore reserves its keys and gets a ticket. Later writers of those keys get tickets, too, and retry in
// ticket order. Reservations only affect fairness: correctness rests on the digest of the replies.
const (
	reservationMS   = 1500 // exceeds a script's timeout, and bounds the wait for a node that has failed
	maxReservations = 256
	maxReservedKeys = 64 // more count as all keys
)

// keySet is the set of keys of a transaction. It is stored as one byte of flags, and keySetMemberBytes for each key's
// hash and each time bucket.
type keySet []byte

const keySetMemberBytes = 4

// The flags of a keySet.
const (
	ofScript = 1 << iota // the transaction runs a script; two sets conflict only if at least one has this flag
	allKeys
)

func (o *overlay) accessedKeys() keySet {
	set := keySet{0}
	if len(o.tx.Digest) > 0 {
		set[0] |= ofScript
	}
	if o.scanned || len(o.keys) > maxReservedKeys {
		set[0] |= allKeys
		return set
	}
	for _, k := range o.keys {
		if k.isSelectable() {
			set = append(set, k.hash[:keySetMemberBytes]...)
		}
	}
	for _, bucket := range o.timeBuckets() {
		set = append(set, bucket, 0, 0, 0)
	}
	return set
}

// sortedMembers returns the members in ascending order.
func (s keySet) sortedMembers() (members []uint32) {
	for member := range slices.Chunk(s[1:], keySetMemberBytes) {
		members = append(members, binary.BigEndian.Uint32(member))
	}
	slices.Sort(members)
	return members
}

// conflicts takes the sortedMembers of s. A comparison of all pairs would take ten times the work of a write.
func (s keySet) conflicts(sorted []uint32, other keySet) bool {
	if len(other) == 0 {
		return false
	}
	flags := s[0] | other[0]
	if flags&ofScript == 0 {
		return false
	}
	for member := range slices.Chunk(other[1:], keySetMemberBytes) {
		if _, found := slices.BinarySearch(sorted, binary.BigEndian.Uint32(member)); found {
			return true
		}
	}
	return flags&allKeys != 0
}

// reservationKey orders reservations by ticket.
func reservationKey(ticket uint64) (hash session.KeyHash) {
	binary.BigEndian.PutUint64(hash[:], ticket)
	return hash
}

// mustYield reports whether the transaction writes while an earlier ticket has reserved one of its keys.
func (o *overlay) mustYield(ticket uint64) bool {
	hasReservations := o.app.databases[reservationDatabase].Len > 0
	if !hasReservations || !o.writesData() {
		return false
	}
	keys, reservations := o.accessedKeys(), &o.app.databases[reservationDatabase]
	// It is too late to reject the transaction, and the bounds of reservations limit this work.
	searchSteps := bits.Len(uint(len(keys) / keySetMemberBytes))
	o.work += keyspace.Work(reservations.Bytes) * keyspace.Work(max(1, searchSteps))
	return o.t.hasEarlierReservation(o.app, keys, ticket)
}

// hasEarlierReservation reports whether keys conflict with a reservation that is ahead of ticket in the queue. Ticket 0
// is behind all reservations.
func (t *Table) hasEarlierReservation(a *Application, keys keySet, ticket uint64) bool {
	if len(keys) == 0 {
		return false
	}
	sorted := keys.sortedMembers()
	for it := range a.databases[reservationDatabase].All() {
		if ticket != 0 && binary.BigEndian.Uint64(it.Hash[:]) >= ticket {
			break
		}
		if !it.Expired(t.env.ClockMS) && keys.conflicts(sorted, keySet(stringValue(it))) {
			return true
		}
	}
	return false
}

// reserve reserves keys for a transaction's retry, or renews the reservation. It returns the ticket that gives its
// queue position, or 0 if there are too many reservations.
func (t *Table) reserve(a *Application, keys keySet, ticket uint64) uint64 {
	if a.databases[reservationDatabase].Len >= maxReservations {
		return 0
	}
	if ticket == 0 {
		ticket = t.sessions.NextVersion()
	}
	entry := keyspace.Entry{Value: keyspace.String(keys), ExpireAt: t.env.ClockMS + reservationMS}
	t.putPlainKey(a, reservationDatabase, &kvstore.Item{Hash: reservationKey(ticket), Entry: entry})
	return ticket
}

// Reservations returns the number of transactions that have reserved keys for their retry. It includes expired
// reservations until they are removed.
func (a *Application) Reservations() int { return a.databases[reservationDatabase].Len }

// IsTicketBlocked reports whether the reservation with this ticket must still wait for an earlier one.
func (t *Table) IsTicketBlocked(a *Application, ticket uint64) bool {
	keys := keySet(stringValue(a.databases[reservationDatabase].Get(reservationKey(ticket))))
	return t.hasEarlierReservation(a, keys, ticket)
}
