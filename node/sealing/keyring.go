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
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Config configures a Keyring. All fields are required.
type Config struct {
	Sealing auth.SealingConfig
	Random  io.Reader
	Timeout time.Duration // of each request to the cluster
	Logger  *slog.Logger
	Fatal   func(error) // called if the node's passphrases do not match the cluster's keys
}

// Log is the part of core.Log that a Keyring uses.
type Log interface {
	Submit(context.Context, *fsmpb.Command) (*fsmpb.Result, uint64, error)
	ConfirmRead(context.Context) (index uint64, timeMS int64, err error)
}

// NodeLister lists the nodes that must all have a key before it is used for sealing.
type NodeLister interface {
	NodeID() string // of this node
	Members() []session.Member
}

// Keyring holds the seal keys that this node has derived. At startup, Run checks the node's passphrases against the
// cluster's keys; the node is not ready until then. Keys added by a migration are derived when they appear.
type Keyring struct {
	config  Config
	machine *fsm.Machine
	log     Log
	nodes   NodeLister
	ready   atomic.Bool

	mu        sync.RWMutex
	keys      map[uint32]*auth.SealKey
	currentID uint32 // the key of the current passphrase; 0 = not known yet

	checkedKeySet string // keySetFingerprint at the last check; owned by Run
	deriver       sealKeyDeriver

	probes        chan fsm.SealKeyQuery // that this node must respond to
	pendingProbes sync.Map              // id of a probe sent by this node → chan fsm.SealKeyReply
}

// New returns a ring without keys.
func New(c Config, m *fsm.Machine, l Log, n NodeLister) *Keyring {
	return &Keyring{
		config:  c,
		machine: m,
		log:     l,
		nodes:   n,
		keys:    map[uint32]*auth.SealKey{},
		deriver: sealKeyDeriver{
			passwords: c.Sealing.Passwords(), hasCurrent: c.Sealing.Password != "", cache: map[auth.SealKeyParams]derivedKey{},
		},
		probes: make(chan fsm.SealKeyQuery, maxQueuedProbes),
	}
}

// Ready reports whether the node's passphrases have been checked against the cluster's keys.
func (kr *Keyring) Ready() bool { return kr.ready.Load() }

// putKey stores a derived key. isCurrent marks it as the current passphrase's.
func (kr *Keyring) putKey(id uint32, k *auth.SealKey, isCurrent bool) {
	kr.mu.Lock()
	defer kr.mu.Unlock()
	kr.keys[id] = k
	if isCurrent {
		kr.currentID = id
	}
}

// pruneKeys drops the keys that the cluster has dropped. Nothing is sealed with them, and a repeated migration supplies
// them under new ids.
func (kr *Keyring) pruneKeys(known []fsm.SealKey) {
	kr.mu.Lock()
	defer kr.mu.Unlock()
	maps.DeleteFunc(kr.keys, func(id uint32, _ *auth.SealKey) bool {
		return !slices.ContainsFunc(known, func(k fsm.SealKey) bool { return k.ID == id })
	})
}

func (kr *Keyring) isCurrentKey(id uint32) bool {
	kr.mu.RLock()
	defer kr.mu.RUnlock()
	return kr.currentID == id
}

func (kr *Keyring) key(id uint32) *auth.SealKey {
	kr.mu.RLock()
	defer kr.mu.RUnlock()
	return kr.keys[id]
}

func (kr *Keyring) hasKey(id uint32) bool { return kr.key(id) != nil }

// KeyCount returns the number of keys that this node has.
func (kr *Keyring) KeyCount() int {
	kr.mu.RLock()
	defer kr.mu.RUnlock()
	return len(kr.keys)
}

// Key is an encryption key that every node had when ActiveKey returned it.
type Key struct {
	ID      uint32
	key     *auth.SealKey
	keyring *Keyring
}

// ActiveKey returns the newest key held by all voters and by all non-voters that have announced keys. CodeConflict:
// there is none. Before a node with keys reports that, it waits for a read index, because it may not have applied the
// announcement of a node that is already ready.
func (kr *Keyring) ActiveKey() (Key, error) {
	key, err := kr.newestSharedKey()
	if err != nil && kr.KeyCount() > 0 && kr.awaitReadIndex(context.Background()) == nil {
		return kr.newestSharedKey()
	}
	return key, err
}

func (kr *Keyring) newestSharedKey() (Key, error) {
	known, _ := kr.machine.SealKeys()
	held := kr.KeysByNode()
	for _, k := range slices.Backward(known) {
		everywhere := true
		for _, m := range kr.nodes.Members() {
			ids, announced := held[m.ID]
			silentNonVoter := !announced && m.Role == session.NonVoter
			if !slices.Contains(ids, k.ID) && !silentNonVoter {
				everywhere = false
			}
		}
		if key := kr.key(k.ID); everywhere && key != nil {
			return Key{k.ID, key, kr}, nil
		}
	}
	return Key{}, &session.Error{
		Code: session.CodeConflict, Field: "sealed_attributes",
		Message: "this cluster has no seal key that all its nodes have: set the same encryption.passphrase on all of them",
	}
}

// SealAttributes encrypts values as sealed attributes of a session, sorted by name. Its errors include those of
// ActiveKey.
func (kr *Keyring) SealAttributes(id session.ID, values session.Attributes) ([]*fsmpb.Attribute, error) {
	if len(values) == 0 {
		return nil, nil
	}
	key, err := kr.ActiveKey()
	if err != nil {
		return nil, err
	}
	var out []*fsmpb.Attribute
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value, err := key.sealAttribute(id, name, values[name])
		if err != nil {
			return nil, err
		}
		out = append(out, &fsmpb.Attribute{Name: name, Value: value})
	}
	return out, nil
}

func (k Key) sealAttribute(id session.ID, name string, value []byte) ([]byte, error) {
	sealed, err := k.key.Seal(fsm.SealedValueHeader(k.ID), k.keyring.config.Random, id[:], name, value)
	if err != nil {
		return nil, contract.ErrInternal("seal attribute", err)
	}
	return sealed, nil
}

// OpenAttributes decrypts the sealed attributes of a session; nil if it has none. CodeUnavailable: this node lacks the
// key.
func (kr *Keyring) OpenAttributes(id session.ID, list []fsm.Attribute) (session.Attributes, error) {
	var out session.Attributes
	for _, a := range list {
		key, _, isSealed := fsm.SplitSealedValue(a.Value)
		if !isSealed {
			continue
		}
		value, err := kr.openAttribute(key, id, a)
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

func (kr *Keyring) openAttribute(key uint32, id session.ID, a fsm.Attribute) (json.RawMessage, error) {
	k := kr.key(key)
	if k == nil {
		return nil, &session.Error{
			Code:       session.CodeUnavailable,
			Field:      "sealed_attributes",
			Message:    "the encryption key of these attributes is unavailable on this node; retry on another node",
			RetryAfter: contract.ElectionRetryAfter,
		}
	}
	_, sealed, _ := fsm.SplitSealedValue(a.Value)
	value, err := k.Open(sealed, id[:], a.Name)
	if err != nil {
		return nil, contract.ErrInternal("open sealed attribute", err)
	}
	return value, nil
}
