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

// gossipKeysFile is the file in the data directory that holds the gossip keys if none are configured, one per line, in
// the format of ParseGossipKeys. A joining node needs a copy.
const gossipKeysFile = "gossip.keys"

// NewGossipKey generates a 32-byte key in the format of ParseGossipKeys.
func NewGossipKey() string {
	key := make([]byte, 32)
	rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// ParseGossipKeys decodes base64 keys. Its errors never contain a key.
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

// CheckGossipKeys returns an error if the node is configured to have peers but neither the configuration nor the data
// directory has keys. A single node generates its own key.
func (c Config) CheckGossipKeys() error {
	if len(c.GossipKeys) > 0 || c.isSingleNode() {
		return nil
	}
	if _, err := os.Stat(filepath.Join(c.Dir, gossipKeysFile)); !errors.Is(err, fs.ErrNotExist) {
		return nil // Open validates the file
	}
	if c.BootstrapExpect == 0 {
		return newError(CodeInvalid, "a node that joins a cluster needs the cluster's key: copy the file that "+
			"gossip.keys_file names on another node (by default gossip.keys in its data directory), and set gossip.keys_file "+
			"to the copy")
	}
	return newError(CodeInvalid, "the nodes of a cluster share a key, and none is set: "+
		"make one with `hydrastore cluster key > FILE`, and set gossip.keys_file to a copy of FILE on each node")
}

// isSingleNode reports whether the configuration names no other node.
func (c Config) isSingleNode() bool {
	for _, addr := range c.Join {
		if addr != c.PeerListen && addr != c.PeerAdvertise {
			return false
		}
	}
	return c.BootstrapExpect == 1
}

// openGossipKeys loads the keys from the data directory if none are configured, and generates one for a single node.
// hasState is whether the directory holds Raft state. The returned string is the key file's path, for error messages.
func (c *Cluster) openGossipKeys(hasState bool) (keySource string, err error) {
	if len(c.cfg.GossipKeys) > 0 {
		return "", nil
	}
	if err := c.cfg.CheckGossipKeys(); err != nil {
		return "", err
	}
	path := filepath.Join(c.cfg.Dir, gossipKeysFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = c.generateGossipKey(path, hasState)
		if err != nil {
			return "", err
		}
	}
	if err != nil {
		// Do not wrap err, or callers would report it as a problem with the whole data directory.
		return "", newError(CodeInvalid,
			"cannot read the gossip keys: %v; let the node's user read the file, or set gossip.keys_file", err)
	}
	keys, err := ParseGossipKeys(strings.Fields(string(text)))
	if err == nil && len(keys) == 0 {
		err = errors.New("it holds no key")
	}
	if err != nil {
		return "", wrapError(CodeInvalid, err, "%s is corrupt: copy it from another node of the cluster; if there is none, "+
			"delete it, and this node generates a new key", path)
	}
	c.cfg.GossipKeys = keys
	return path, nil
}

// generateGossipKey writes a new key to path. It fails if this node has peers, whose key it must share.
func (c *Cluster) generateGossipKey(path string, hasState bool) ([]byte, error) {
	if hasState {
		switch servers, err := c.readRaftServersFromDisk(); {
		case err != nil:
			return nil, err
		case len(servers) > 1:
			return nil, newError(CodeInvalid, "%s is missing, and this node belongs to a cluster of %d: "+
				"copy the file from another node, or set gossip.keys_file as it is set there", path, len(servers))
		}
	}
	text := []byte(NewGossipKey() + "\n")
	if err := replaceFile(c.cfg.Dir, gossipKeysFile, text); err != nil {
		return nil, fmt.Errorf("store the gossip key: %w", err)
	}
	c.log.Info("generated a gossip key; a joining node needs a copy", "file", path)
	return text, nil
}

// readRaftServersFromDisk returns the servers of the latest configuration on disk. It is used before Raft runs.
func (c *Cluster) readRaftServersFromDisk() ([]raft.Server, error) {
	snapshots, err := c.store.SnapshotStore().List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var last raft.Configuration
	var after uint64
	if len(snapshots) > 0 {
		last, after = snapshots[0].Configuration, snapshots[0].Index
	}
	log := c.store.LogStore()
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
