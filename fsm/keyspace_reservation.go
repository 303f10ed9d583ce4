package fsm

import (
	"encoding/binary"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
)

// Scripts run optimistically, so on a hot key the node that applies entries first would always win. A script that
// loses therefore reserves its keys and gets a ticket. Later writers of those keys get tickets, too, and retry in
// ticket order. Reservations only affect fairness: correctness rests on the digest of the replies.
const (
	reservationMS   = 1500 // exceeds a script's timeout, and bounds the wait for a node that has failed
	maxReservations = 256
	maxReservedKeys = 64 // more count as all keys
)

// claim is the set of keys of a transaction. It is stored as one byte of flags and four bytes of each key's hash.
type claim []byte

const (
	claimByScript = 1 << iota // other commands do not wait for each other
	claimAllKeys
)

func (o *overlay) claim() claim {
	c := claim{claimByScript * bit(len(o.tx.Digest) > 0)}
	if o.scanned || len(o.cells) > maxReservedKeys {
		return claim{c[0] | claimAllKeys}
	}
	for _, cell := range o.cells {
		if cell.db < keyspace.Databases {
			c = append(c, cell.hash[:4]...)
		}
	}
	return c
}

func (c claim) conflicts(other claim) bool {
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

// ticketHash orders reservations by ticket.
func ticketHash(ticket uint64) (hash [32]byte) {
	binary.BigEndian.PutUint64(hash[:], ticket)
	return hash
}

// mustWait reports whether a claim conflicts with a reservation before a ticket's. Ticket 0 is last.
func (s *state) mustWait(a *application, c claim, ticket uint64) bool {
	for it := range a.tables[reservationDatabase].All() {
		if ticket != 0 && binary.BigEndian.Uint64(it.Hash[:]) >= ticket {
			break
		}
		if !it.Expired(s.clock) && c.conflicts(claim(stringOf(it))) {
			return true
		}
	}
	return false
}

// reserve stores or renews a reservation and returns its ticket; 0 if there are too many.
func (s *state) reserve(a *application, c claim, ticket uint64) uint64 {
	if a.tables[reservationDatabase].Len >= maxReservations {
		return 0
	}
	if ticket == 0 {
		ticket = s.nextVersion()
	}
	entry := keyspace.Entry{Value: keyspace.String(c), ExpireAt: s.clock + reservationMS}
	s.putItem(a, reservationDatabase, &kvstore.Item{Hash: ticketHash(ticket), Entry: entry})
	return ticket
}

// MustWait reports whether the holder of a ticket is still behind another reservation. The result changes only when an
// entry is applied.
func (m *Machine) MustWait(application string, ticket uint64) bool {
	return reading(m, func(s *state) bool {
		a := s.findApplication(application)
		return a != nil && s.mustWait(a, claim(stringOf(a.tables[reservationDatabase].Get(ticketHash(ticket)))), ticket)
	})
}
