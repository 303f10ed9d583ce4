package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// openNode opens the node, with its log where tokenizer.type says.
func (s *Server) openNode(ctx context.Context, o Options, registry *prometheus.Registry) (*node.Node, error) {
	settings, err := s.nodeConfig(o, registry)
	if err != nil {
		return nil, err
	}
	switch o.Config.Home {
	case config.HomeRaft:
	case config.HomeLocal:
		err = standAlone(&settings, o.Config.Node.DataDir)
	default:
		err = followStore(ctx, &settings, o)
	}
	if err != nil {
		return nil, err
	}
	n, err := node.New(settings)
	if err != nil {
		return nil, explainStart(o.Config, err)
	}
	return n, nil
}

// formerFiles are where an earlier build kept the sessions of a folder, in that folder.
var formerFiles = []string{"sessions.db", filepath.Join("sessions", "sessions.db")}

// standAlone makes a node the only one of its cluster. The operator's socket may lie in another folder than its data.
func standAlone(c *node.Config, socketDir string) error {
	for _, name := range formerFiles {
		path := filepath.Join(c.Cluster.Dir, name)
		if _, err := os.Stat(path); err == nil {
			return fmt.Errorf("%s holds sessions of an earlier build, which this one cannot read; nothing was changed: "+
				"set tokenizer.path to an empty folder, or move the file away", path)
		}
	}
	c.Cluster.Standalone = true
	if err := os.MkdirAll(socketDir, 0o700); err != nil {
		return fmt.Errorf("make the data folder (node.data_dir): %w", err)
	}
	return nil
}

// followStore lets a node follow a log in the store that the configuration names.
func followStore(ctx context.Context, c *node.Config, o Options) (err error) {
	log := o.Logger.With("store", o.Config.Home)
	switch o.Config.Home {
	case config.HomeRedis:
		settings := o.Config.Redis
		settings.Logger = log
		redis.LogTo(log)
		c.Store, err = redis.Open(context.WithoutCancel(ctx), settings)
	case config.HomeDynamoDB:
		settings := o.Config.DynamoDB
		settings.Logger = log
		c.Store, err = dynamodb.Open(context.WithoutCancel(ctx), settings)
		c.StoreClocks, c.StoreSweep = true, dynamodbSweep
		log.Warn("DynamoDB tells nobody its time: sessions end by the clocks of the servers, which must agree (NTP)")
	}
	if err != nil {
		return fmt.Errorf("open the store of the sessions (tokenizer.type %s): %w", o.Config.Home, err)
	}
	return nil
}

// dynamodbSweep is how often a table is read from its beginning to its end, which is paid for.
const dynamodbSweep = 24 * time.Hour
