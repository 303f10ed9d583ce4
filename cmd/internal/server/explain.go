package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/node"
)

// explainListenError adds the setting's name and a remedy to a listen error.
func explainListenError(setting, address string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf(
			"%s is in use by another program or node; stop it or change %s: %w",
			address,
			setting,
			err,
		)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%s is not an address of this machine: change %s: %w", address, setting, err)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("no permission to listen on %s: use a port above 1023 for %s: %w", address, setting, err)
	}
	return fmt.Errorf("listen on %s (%s): %w", address, setting, err)
}

// explainStartError adds the relevant address or directory setting to a node's startup error.
func explainStartError(c config.Config, err error) error {
	var listening *net.OpError
	if errors.As(err, &listening) && listening.Op == "listen" {
		setting := "peer.listen"
		if listening.Addr != nil && listening.Addr.String() == c.Cluster.GossipListen {
			setting = "gossip.listen"
		}
		address := c.Cluster.PeerListen
		if listening.Addr != nil {
			address = listening.Addr.String()
		}
		return explainListenError(setting, address, err)
	}
	if errors.Is(err, node.ErrAudit) {
		return fmt.Errorf("cannot write the audit log to %s (audit.file): %w", c.Audit.File, err)
	}
	setting := "node.data_dir"
	if c.LocalPath != "" {
		setting = "storage.path"
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("no permission to write to the data directory %s (%s): %w", c.Cluster.Dir, setting, err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%s is not a directory; change %s: %w", c.Cluster.Dir, setting, err)
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("the disk of the data directory %s (%s) is full: free some space: %w", c.Cluster.Dir, setting, err)
	}
	return err
}
