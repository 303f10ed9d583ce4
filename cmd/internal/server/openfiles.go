package server

import (
	"fmt"
	"log/slog"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// filesForOthers are the open files that a node needs besides its clients' connections: for its peers, the operator's
// socket, its data, and the directories and stores that it asks. Connections of strangers must not take them.
const filesForOthers = 1024

// clientConnections is how many connections clients may have in a process that may open so many files. With few files,
// clients get half of them.
func clientConnections(wanted, files int) int {
	return min(wanted, max(files-filesForOthers, files/2))
}

// maxConnections is api.max_connections, as far as memory and open files allow. The Redis protocol has as many.
func (s *Server) maxConnections(c config.Config) int {
	wanted, ports := c.API.MaxConnections, 1
	if c.Protocols.RedisListen != "" {
		ports = 2
	}
	if fit := s.memory.connections(); fit < wanted {
		s.log.Info("the node's memory allows fewer connections than api.max_connections", slog.Int("connections", fit))
		wanted = fit
	}
	files, known := openFiles()
	if !known {
		return wanted
	}
	most := clientConnections(wanted, files/ports)
	if most < wanted {
		s.log.Warn(fmt.Sprintf("api.max_connections is %d, and this process takes %d, because it may open only %d files: "+
			"allow it %d (ulimit -n, or LimitNOFILE of systemd)", wanted, most, files, ports*(wanted+filesForOthers)),
			slog.String("part", "api"))
	}
	return most
}
