package redis

import (
	"fmt"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The work limit bounds the arguments of data commands. These limits cover the work that a connection does itself.
const (
	// maxConnectionArguments applies to connection commands without the flag takesKeys. COMMAND INFO needs the most, and
	// Redis 8 has fewer commands and subcommands than this.
	maxConnectionArguments = 1024
	// maxBlockingArguments bounds the keys that a client indexes under a lock for which apply waits. A pop with that
	// many distinct keys already exceeds the work limit.
	maxBlockingArguments = 16 << 10
)

// limitArguments returns a TOOLARGE reply, and records an incident, if the request has more arguments than limit.
func (c *conn) limitArguments(r request, limit int) error {
	if len(r.args) <= limit {
		return nil
	}
	c.reportTooLarge(r)
	name := commandDisplayName(r.command.name)
	return keyspace.Error(fmt.Sprintf("%s %s cannot exceed %d arguments", keyspace.CodeTooLarge, name, limit))
}

// reportTooLarge records an incident, unless the application or the command is unknown.
func (c *conn) reportTooLarge(r request) {
	if c.keyspace != nil && r.command != nil {
		c.keyspace.Report(session.IncidentTooLarge, commandDisplayName(r.command.name))
	}
}
