package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// openNode opens the node, with its log in the configured storage backend.
func (s *Server) openNode(ctx context.Context, o Options, registry *prometheus.Registry) (*node.Node, error) {
	settings, err := s.nodeConfig(o, registry)
	if err != nil {
		return nil, err
	}
	switch o.Config.Backend {
	case config.BackendRaft:
	case config.BackendLocal:
		err = configureStandalone(&settings)
	default:
		err = configureExternalStore(ctx, &settings, o)
	}
	if err != nil {
		return nil, err
	}
	if o.Config.API.ServesLoginPages() {
		settings.SetupPage = pages.SetupURL(o.Config.API.Pages)
	}
	settings.ProviderPrefixes = o.Config.OIDC.UserPrefixes()
	n, err := node.New(settings)
	if err != nil {
		return nil, explainStartError(o.Config, err)
	}
	return n, nil
}

// configureStandalone makes a node the only member of its cluster. The operator socket may be outside its data
// directory.
func configureStandalone(c *node.Config) error {
	c.Cluster.Standalone = true
	if err := os.MkdirAll(filepath.Dir(c.Socket), 0o700); err != nil {
		return fmt.Errorf("create the directory of the operator socket (node.data_dir, api.socket): %w", err)
	}
	return nil
}

// configureExternalStore makes a node use the log in the configured external store.
func configureExternalStore(ctx context.Context, c *node.Config, o Options) (err error) {
	log := o.Logger.With("store", o.Config.Backend)
	switch o.Config.Backend {
	case config.BackendRedis:
		settings := o.Config.Redis
		settings.Logger = log
		redis.SetClientLogger(log)
		c.Store, err = redis.Open(context.WithoutCancel(ctx), settings)
	case config.BackendDynamoDB:
		settings := o.Config.DynamoDB
		settings.Logger = log
		c.Store, err = dynamodb.Open(context.WithoutCancel(ctx), settings)
		c.StoreClocks, c.StoreSweep = true, dynamodbScanInterval
		log.Warn("DynamoDB has no server clock: sessions expire by the servers' clocks, which must be synchronized (NTP)")
	}
	if err != nil {
		return fmt.Errorf("open storage backend %s: %w", o.Config.Backend, err)
	}
	return nil
}

// dynamodbScanInterval is the time between full table scans, which are billed.
const dynamodbScanInterval = 24 * time.Hour
