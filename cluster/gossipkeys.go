package cluster

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
)

// gossipKeysFile is the name of the file in the data folder that holds the gossip keys of a node whose configuration
// has none, one a line, as ParseGossipKeys reads them. A node that joins needs a copy.
const gossipKeysFile = "gossip.keys"

// NewGossipKey draws a key of 32 bytes, in the form that ParseGossipKeys reads.
func NewGossipKey() string {
	key := make([]byte, 32)
	rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// ParseGossipKeys decodes keys from base64. No error of it holds a key.
func ParseGossipKeys(texts []string) ([][]byte, error) {
	keys := make([][]byte, len(texts))
	for i, text := range texts {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil || gossip.ValidateKey(key) != nil {
			return nil, fmt.Errorf("key %d is not the base64 of 16, 24 or 32 bytes; "+
				"make one with: hydrastore cluster key", i+1)
		}
		keys[i] = key
	}
	return keys, nil
}

// CheckGossipKeys returns an error when the operator must give this node a key before it can start: it is to meet other
// nodes, and neither the configuration nor the data folder has keys. A node that is alone draws its own.
func (c Config) CheckGossipKeys() error {
	if len(c.GossipKeys) > 0 || c.alone() {
		return nil
	}
	if _, err := os.Stat(filepath.Join(c.Dir, gossipKeysFile)); !errors.Is(err, fs.ErrNotExist) {
		return nil // Open judges what is there
	}
	if c.BootstrapExpect == 0 {
		return newError(CodeInvalid, "a node that joins a cluster needs the cluster's key: copy the file that "+
			"gossip.keys_file names on another node (if that sets none: gossip.keys in its data folder), "+
			"and set gossip.keys_file to the copy")
	}
	return newError(CodeInvalid, "the nodes of a cluster share a key, and none is set: "+
		"make one with `hydrastore cluster key > FILE`, and set gossip.keys_file to a copy of FILE on each node")
}

// alone reports whether the configuration names no other node.
func (c Config) alone() bool {
	for _, addr := range c.Join {
		if addr != c.PeerListen && addr != c.PeerAdvertise {
			return false
		}
	}
	return c.BootstrapExpect == 1
}

// openGossipKeys completes the configuration with the keys in the data folder, and draws one for a node that is alone.
// hasState says whether Raft has state in the folder. keysFrom is where the operator finds the keys.
func (c *Cluster) openGossipKeys(hasState bool) (keysFrom string, err error) {
	if len(c.cfg.GossipKeys) > 0 {
		return "", nil
	}
	if err := c.cfg.CheckGossipKeys(); err != nil {
		return "", err
	}
	path := filepath.Join(c.cfg.Dir, gossipKeysFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = c.drawGossipKey(path, hasState)
		if err != nil {
			return "", err
		}
	}
	if err != nil {
		// Not as the cause, or it would be taken for the whole folder's.
		return "", newError(CodeInvalid, "the key between nodes cannot be read: %v; "+
			"let the node's user read the file, or set gossip.keys_file", err)
	}
	keys, err := ParseGossipKeys(strings.Fields(string(text)))
	if err == nil && len(keys) == 0 {
		err = errors.New("it holds no key")
	}
	if err != nil {
		return "", codeError(CodeInvalid, err, "%s is damaged: copy it from another node of the cluster; "+
			"if there is none, delete it, and this node draws a new key", path)
	}
	c.cfg.GossipKeys = keys
	return path, nil
}

// drawGossipKey writes a new key to path, unless other nodes have one already that this node must share.
func (c *Cluster) drawGossipKey(path string, hasState bool) ([]byte, error) {
	if hasState {
		switch servers, err := c.lastServers(); {
		case err != nil:
			return nil, err
		case len(servers) > 1:
			return nil, newError(CodeInvalid, "%s is missing, and this node belongs to a cluster of %d: "+
				"copy the file from another node, or set gossip.keys_file as it is set there", path, len(servers))
		}
	}
	text := []byte(NewGossipKey() + "\n")
	if err := replaceFile(c.cfg.Dir, gossipKeysFile, text); err != nil {
		return nil, fmt.Errorf("store the key between nodes: %w", err)
	}
	c.log.Info("drew a key for the traffic between nodes; a node that is to join needs a copy", "file", path)
	return text, nil
}

// lastServers returns the servers of the newest configuration on this disk, before Raft runs.
func (c *Cluster) lastServers() ([]raft.Server, error) {
	snapshots, err := c.store.Snapshots().List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var last raft.Configuration
	var after uint64
	if len(snapshots) > 0 {
		last, after = snapshots[0].Configuration, snapshots[0].Index
	}
	log := c.store.Log()
	first, err := log.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	newest, err := log.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	for index := max(first, after+1); index <= newest; index++ {
		var entry raft.Log
		if err := log.GetLog(index, &entry); err != nil {
			return nil, fmt.Errorf("read entry %d of the log: %w", index, err)
		}
		if entry.Type == raft.LogConfiguration {
			last = raft.DecodeConfiguration(entry.Data)
		}
	}
	return last.Servers, nil
}
