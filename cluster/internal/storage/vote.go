package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/hashicorp/raft"
)

// The keys under which raft v1.7.3 keeps its election state (raft.go, keyCurrentTerm and following).
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// keyElection stores all three as one value.
const keyElection = "hydrastore/election"

// ErrCorruptVote means that the stored term and vote are unreadable. The node must not take part in elections with this
// data.
var ErrCorruptVote = errors.New(
	"the term and vote record is corrupt, so this node may have lost a vote it cast: move the data directory away and " +
		"let the node rejoin as a new member",
)

// electionState is a node's persistent election state: its current term and its last vote.
type electionState struct {
	term      uint64
	voteTerm  uint64
	candidate []byte // nil: no vote yet
}

// voteStore is a raft.StableStore that stores the term and vote in one atomic record (hashicorp/raft#661). Raft writes
// a vote in two steps, first the term and then the candidate. A crash in between pairs the new term with the old
// candidate. After a restart, raft treats that as a vote already cast and grants it again, even if the candidate's log
// is behind. Here the vote's term is held in memory until the candidate arrives, and both are written together with the
// current term. Other keys pass through. It is safe for concurrent use.
type voteStore struct {
	raft.StableStore // stores all other keys; its writes go through diskWriteWatchdog

	mu       sync.Mutex
	saved    electionState // the record on disk
	voteTerm uint64        // term of a vote whose candidate raft has not set yet; 0 = none
}

// openVoteStore reads the record from store.
func openVoteStore(store raft.StableStore) (*voteStore, error) {
	v := &voteStore{StableStore: store}
	data, err := store.Get([]byte(keyElection))
	if err != nil && !isNotFound(err) {
		return nil, fmt.Errorf("read term and vote: %w", err)
	}
	if len(data) == 0 {
		return v, nil
	}
	v.saved, err = decodeElectionState(data)
	return v, err
}

// SetUint64 implements raft.StableStore. Terms only grow.
func (v *voteStore) SetUint64(key []byte, value uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case keyCurrentTerm:
		if value == v.saved.term {
			return nil
		}
		if value < v.saved.term {
			return fmt.Errorf("save term %d: the term is already %d and must not decrease", value, v.saved.term)
		}
		next := v.saved
		next.term = value
		return v.save(next)
	case keyLastVoteTerm:
		v.voteTerm = value
		return nil
	}
	return v.StableStore.SetUint64(key, value)
}

// Set implements raft.StableStore. A saved vote is never replaced by another of the same term.
func (v *voteStore) Set(key, value []byte) error {
	if string(key) != keyLastVoteCand {
		return v.StableStore.Set(key, value)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	next := electionState{term: v.saved.term, voteTerm: v.voteTerm, candidate: bytes.Clone(value)}
	if next.voteTerm == 0 {
		return errors.New("save vote: the candidate has no term")
	}
	v.voteTerm = 0
	votedForAnother := next.voteTerm == v.saved.voteTerm && !bytes.Equal(next.candidate, v.saved.candidate)
	if next.voteTerm < v.saved.voteTerm || votedForAnother {
		return fmt.Errorf("save vote: already voted in term %d", v.saved.voteTerm)
	}
	next.term = max(next.term, next.voteTerm)
	return v.save(next)
}

// save writes the record; the caller holds mu.
func (v *voteStore) save(next electionState) error {
	if err := v.StableStore.Set([]byte(keyElection), next.encode()); err != nil {
		return err
	}
	v.saved = next
	return nil
}

// GetUint64 implements raft.StableStore: 0 for a key that was never set.
func (v *voteStore) GetUint64(key []byte) (uint64, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case keyCurrentTerm:
		return v.saved.term, nil
	case keyLastVoteTerm:
		return v.saved.voteTerm, nil
	}
	value, err := v.StableStore.GetUint64(key)
	if isNotFound(err) {
		return 0, nil
	}
	return value, err
}

// Get implements raft.StableStore: nil for a key that was never set.
func (v *voteStore) Get(key []byte) ([]byte, error) {
	if string(key) == keyLastVoteCand {
		v.mu.Lock()
		defer v.mu.Unlock()
		return bytes.Clone(v.saved.candidate), nil
	}
	value, err := v.StableStore.Get(key)
	if isNotFound(err) {
		return nil, nil
	}
	return value, err
}

// The record is: version, term, vote term, candidate, CRC-32C of the preceding bytes.
const (
	electionVersion = 1
	electionHead    = 1 + 8 + 8
)

func (e electionState) encode() []byte {
	b := make([]byte, 0, electionHead+len(e.candidate)+4)
	b = append(b, electionVersion)
	b = binary.BigEndian.AppendUint64(b, e.term)
	b = binary.BigEndian.AppendUint64(b, e.voteTerm)
	b = append(b, e.candidate...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

func decodeElectionState(b []byte) (electionState, error) {
	if len(b) < electionHead+4 {
		return electionState{}, ErrCorruptVote
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if body[0] != electionVersion || crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)) != sum {
		return electionState{}, ErrCorruptVote
	}
	e := electionState{term: binary.BigEndian.Uint64(body[1:]), voteTerm: binary.BigEndian.Uint64(body[9:])}
	if e.voteTerm > 0 {
		e.candidate = bytes.Clone(body[electionHead:])
	}
	return e, nil
}

// isNotFound reports whether err means a missing key. Like raft, it compares the error text, because the interface
// defines no such error.
func isNotFound(err error) bool { return err != nil && err.Error() == "not found" }
