package server

import (
	"fmt"
	"log/slog"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// reservedFiles is the number of file descriptors reserved for peers, the operator socket, data files, LDAP servers and
// stores. Client connections must not use them up.
const reservedFiles = 1024

// capConnectionsToOpenFileLimit returns the client connection limit for a given open file limit. If the file limit is
// low, client connections get half of it.
func capConnectionsToOpenFileLimit(wanted, fileLimit int) int {
	return min(wanted, max(fileLimit-reservedFiles, fileLimit/2))
}

// maxConnections returns api.max_connections, capped by memory and the open file limit. The Redis listener has the same
// limit. The Sentinel listener and the connections that wait for the Redis listener each have at most that.
func (s *Server) maxConnections(c config.Config) int {
	wanted, pools := c.API.MaxConnections, 1
	if c.Protocols.RedisListen != "" {
		pools += 2
	}
	if c.Protocols.SentinelListen != "" {
		pools++
	}
	if fit := s.memory.connectionLimit(); fit < wanted {
		s.log.Info("the node's memory allows fewer connections than api.max_connections", slog.Int("connections", fit))
		wanted = fit
	}
	files, known := openFileLimit()
	if !known {
		return wanted
	}
	limit := capConnectionsToOpenFileLimit(wanted, files/pools)
	if limit < wanted {
		s.log.Warn(fmt.Sprintf("api.max_connections is %d, but only %d are accepted because the open file limit is %d: "+
			"raise it to %d (ulimit -n, or LimitNOFILE in systemd)", wanted, limit, files, pools*(wanted+reservedFiles)),
			slog.String("part", "api"))
	}
	return limit
}
