package sealing

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// Config of a Ring. All fields are needed.
type Config struct {
	Sealing auth.Sealing
	Random  io.Reader
	Timeout time.Duration // of each thing that is asked of the cluster
	Logger  *slog.Logger
	Fatal   func(error) // called when the node may not serve with the passwords that it has
}

// Log is what a Ring needs of the log; see service.Log.
type Log interface {
	Submit(context.Context, *fsmpb.Command) (*fsmpb.Result, uint64, error)
	Confirm(context.Context) (index uint64, timeMS int64, err error)
}

// Nodes are those that must all have a key before anything is sealed with it.
type Nodes interface {
	NodeID() string // of this one
	Members() []session.Member
}

// Ring holds the seal keys that this node could derive. They are found when the node starts: Run compares its passwords
// with what the cluster knows, and until then the node is not ready. A move of sessions into the cluster brings others,
// which are looked at then.
type Ring struct {
	config  Config
	machine *fsm.Machine
	log     Log
	nodes   Nodes
	ready   atomic.Bool

	mu      sync.RWMutex
	keys    map[uint32]*auth.SealKey
	present uint32 // the one of the present password; 0 = not known yet

	judged      string // what was known when this was looked at; of Run alone
	derivations derivations

	questions chan fsm.SealQuestion // that this node is to answer
	asking    sync.Map              // the ids of its own questions, with a chan fsm.SealAnswer for each
}

// New makes a ring without keys.
func New(c Config, m *fsm.Machine, l Log, n Nodes) *Ring {
	return &Ring{
		config:  c,
		machine: m,
		log:     l,
		nodes:   n,
		keys:    map[uint32]*auth.SealKey{},
		derivations: derivations{
			passwords: c.Sealing.Passwords(), present: c.Sealing.Password != "", done: map[auth.SealRecipe]derivation{},
		},
		questions: make(chan fsm.SealQuestion, maxQuestions),
	}
}

// Ready reports whether the node's passwords have been compared with what the cluster knows.
func (s *Ring) Ready() bool { return s.ready.Load() }

// put notes a key that was derived; present tells that it is the present password's.
func (s *Ring) put(id uint32, k *auth.SealKey, present bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys[id] = k; present {
		s.present = id
	}
}

// forgetOthers forgets keys that the cluster has forgotten: nothing is sealed with them, and a move that begins anew
// brings the same ones under other ids.
func (s *Ring) forgetOthers(known []fsm.SealKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.keys, func(id uint32, _ *auth.SealKey) bool {
		return !slices.ContainsFunc(known, func(k fsm.SealKey) bool { return k.ID == id })
	})
}

func (s *Ring) isPresent(id uint32) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.present == id
}

func (s *Ring) key(id uint32) *auth.SealKey {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.keys[id]
}

func (s *Ring) holds(id uint32) bool { return s.key(id) != nil }

// Held returns how many keys this node has.
func (s *Ring) Held() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.keys)
}

// Key is one that every node had when it was asked for.
type Key struct {
	ID   uint32
	key  *auth.SealKey
	ring *Ring
}

// Active returns the newest key that every node has: voters, and others that have said anything. CodeConflict: there is
// none.
func (s *Ring) Active() (Key, error) {
	known, _ := s.machine.SealKeys()
	held := s.HeldBy()
	for _, k := range slices.Backward(known) {
		everywhere := true
		for _, m := range s.nodes.Members() {
			ids, told := held[m.ID]
			everywhere = everywhere && (slices.Contains(ids, k.ID) || !told && m.Role == session.NonVoter)
		}
		if key := s.key(k.ID); everywhere && key != nil {
			return Key{k.ID, key, s}, nil
		}
	}
	return Key{}, &session.Error{
		Code: session.CodeConflict, Field: "sealed_attributes",
		Message: "this cluster has no seal key that all its nodes have: set the same encryption.passphrase on all of them",
	}
}

// Seal turns values into sealed attributes of a session.
func (s *Ring) Seal(id session.ID, values session.Attributes) ([]*fsmpb.Attribute, error) {
	if len(values) == 0 {
		return nil, nil
	}
	key, err := s.Active()
	if err != nil {
		return nil, err
	}
	var out []*fsmpb.Attribute
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value, err := key.sealOne(id, name, values[name])
		if err != nil {
			return nil, err
		}
		out = append(out, &fsmpb.Attribute{Name: name, Value: value})
	}
	return out, nil
}

func (k Key) sealOne(id session.ID, name string, value []byte) ([]byte, error) {
	sealed, err := k.key.Seal(fsm.SealHeader(k.ID), k.ring.config.Random, id[:], name, value)
	if err != nil {
		return nil, session.ErrInternal("seal attribute", err)
	}
	return sealed, nil
}

// Open gives the sealed attributes of a session in the clear; nil when it has none.
func (s *Ring) Open(id session.ID, list []fsm.Attribute) (session.Attributes, error) {
	var out session.Attributes
	for _, a := range list {
		key, _, isSealed := fsm.CutSealed(a.Value)
		if !isSealed {
			continue
		}
		value, err := s.openOne(key, id, a)
		if err != nil {
			return nil, err
		}
		if out == nil {
			out = session.Attributes{}
		}
		out[a.Name] = value
	}
	return out, nil
}

func (s *Ring) openOne(key uint32, id session.ID, a fsm.Attribute) (json.RawMessage, error) {
	k := s.key(key)
	if k == nil {
		return nil, &session.Error{
			Code:       session.CodeUnavailable,
			Field:      "sealed_attributes",
			Message:    "this node has not the key that these attributes are sealed with; ask another one",
			RetryAfter: session.ElectionPause,
		}
	}
	_, sealed, _ := fsm.CutSealed(a.Value)
	value, err := k.Open(sealed, id[:], a.Name)
	if err != nil {
		return nil, session.ErrInternal("open sealed attribute", err)
	}
	return value, nil
}
