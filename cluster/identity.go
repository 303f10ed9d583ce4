package cluster

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

// identityFile is the file in the data directory that identifies this node. It is text so that operators can read it.
// It must never be copied to another node: two nodes with one id break the cluster's guarantees.
const identityFile = "identity.json"

// identityVersion is the file's format version.
const identityVersion = 1

// nodeIdentity is the node state stored outside the log.
type nodeIdentity struct {
	Version     int    `json:"version"`
	NodeID      string `json:"node_id"`
	Incarnation uint64 `json:"incarnation"`
	// PeerAddress is the address advertised since the last start.
	PeerAddress string `json:"peer_address,omitempty"`

	// ClusterID is set once, at bootstrap or join, and never changes.
	ClusterID string `json:"cluster_id,omitempty"`
	// Proposal is the bootstrap proposal that this node has accepted. It accepts no other.
	Proposal *proposedCluster `json:"proposal,omitempty"`
	// Seeded means that Raft state of this cluster has been written to this disk. If it is set and the log is empty, the
	// node has lost data and must not vote.
	Seeded bool `json:"seeded,omitempty"`
	// Removed means that the cluster has removed this node.
	Removed bool `json:"removed,omitempty"`
}

// proposedCluster lists the initial nodes of a cluster.
type proposedCluster struct {
	ClusterID string               `json:"cluster_id"`
	Peers     []bootstrapCandidate `json:"peers"` // sorted by id
}

// bootstrapCandidate is one node of a proposal.
type bootstrapCandidate struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	PeerAddress string `json:"peer_address"`
}

func (p *proposedCluster) hasNode(id string) bool {
	if p == nil {
		return false
	}
	for _, peer := range p.Peers {
		if peer.ID == id {
			return true
		}
	}
	return false
}

// nodeIdentityStore keeps the identity in memory and on disk. A change is durable before it becomes visible. Reads
// never wait for the disk.
type nodeIdentityStore struct {
	dir     string
	current atomic.Pointer[nodeIdentity]

	mu sync.Mutex // serializes updates; held during the write
}

// openNodeIdentityStore reads or creates the identity in dir and increments its incarnation. hasState is whether dir
// holds Raft state, which must be consistent with the identity.
func openNodeIdentityStore(dir string, hasState bool) (*nodeIdentityStore, error) {
	s := &nodeIdentityStore{dir: dir}
	var id nodeIdentity
	raw, err := os.ReadFile(filepath.Join(dir, identityFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if hasState {
			return nil, newError(
				CodeInvalid,
				"data directory %s has a Raft log but no %s: restore the file from this node's backup, or empty the directory "+
					"and start as a new node",
				dir,
				identityFile,
			)
		}
		id = nodeIdentity{Version: identityVersion, NodeID: newRandomID()}
	case err != nil:
		return nil, fmt.Errorf("read identity: %w", err)
	default:
		if id, err = s.decode(raw, hasState); err != nil {
			return nil, err
		}
	}
	s.current.Store(&id)
	return s, s.update(func(id *nodeIdentity) { id.Incarnation++ })
}

func (s *nodeIdentityStore) decode(raw []byte, hasState bool) (nodeIdentity, error) {
	path := filepath.Join(s.dir, identityFile)
	var id nodeIdentity
	if err := json.Unmarshal(raw, &id); err != nil {
		return id, wrapError(
			CodeInvalid,
			err,
			"%s is corrupt: restore it from this node's backup, or empty the directory and start as a new node",
			path,
		)
	}
	if id.Version != identityVersion || id.NodeID == "" {
		return id, newError(
			CodeInvalid,
			"%s has version %d, this program reads version %d",
			path,
			id.Version,
			identityVersion,
		)
	}
	if id.Seeded && !hasState {
		return id, newError(
			CodeInvalid,
			"data directory %s has an identity but no Raft log: a node that lost its voting record must not vote; empty the "+
				"directory and start as a new node",
			s.dir,
		)
	}
	return id, nil
}

// get returns a copy of the identity. Its Proposal is shared and immutable.
func (s *nodeIdentityStore) get() nodeIdentity { return *s.current.Load() }

// nodeID returns the node's id, which never changes.
func (s *nodeIdentityStore) nodeID() string { return s.current.Load().NodeID }

// update changes the identity durably. After an error, memory is unchanged and the disk may hold either version.
func (s *nodeIdentityStore) update(change func(*nodeIdentity)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.get()
	change(&next)
	if err := s.write(next); err != nil {
		return fmt.Errorf("store identity: %w", err)
	}
	s.current.Store(&next)
	return nil
}

func (s *nodeIdentityStore) write(id nodeIdentity) error {
	raw, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return replaceFile(s.dir, identityFile, append(raw, '\n'))
}

// replaceFile replaces a file atomically: it writes and syncs a temporary file of mode 0600, renames it and syncs the
// directory.
func replaceFile(dir, name string, content []byte) error {
	f, err := os.CreateTemp(dir, name+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if _, err := f.Write(content); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), filepath.Join(dir, name)); err != nil {
		return err
	}
	return syncDir(dir)
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// newRandomID returns a random 130-bit id of lowercase letters and digits.
func newRandomID() string { return strings.ToLower(rand.Text()) }
