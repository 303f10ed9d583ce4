package redis

import (
	"fmt"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func clientCommands() []commandSpec {
	return []commandSpec{
		{name: "client", arity: -2},
		{name: "client|getname", arity: 2, run: (*conn).clientGetName},
		{name: "client|id", arity: 2, run: (*conn).clientID},
		{name: "client|info", arity: 2, run: (*conn).clientInfo},
		{name: "client|list", arity: -2, flags: buildsReport, run: (*conn).clientList},
		{name: "client|no-evict", arity: 3, run: (*conn).clientNoopToggle},
		{name: "client|no-touch", arity: 3, run: (*conn).clientNoopToggle},
		{name: "client|setinfo", arity: 4, run: (*conn).clientSetInfo},
		{name: "client|setname", arity: 3, run: (*conn).clientSetName},
	}
}

// clientInfo is the state of a connection that CLIENT LIST shows.
type clientInfo struct {
	name, library, libraryVersion string
	protocol                      int64
	db, channels, patterns        int
	blocked                       bool
}

func (c *conn) updateClientInfo(update func(*clientInfo)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	update(&c.client)
	c.out.RESP3 = c.client.protocol == 3
}

func (c *conn) setClientInfoField(field *string, fieldName, value string) (keyspace.Reply, error) {
	err := resp.ValidateLabel(fieldName, value)
	if err == nil {
		c.updateClientInfo(func(*clientInfo) { *field = value })
	}
	return keyspace.OK(), err
}

func (c *conn) clientSetName(r request) (keyspace.Reply, error) {
	return c.setClientInfoField(&c.client.name, "Client names", r.args[0])
}

func (c *conn) clientSetInfo(r request) (keyspace.Reply, error) {
	switch resp.LowerName(r.args[0]) {
	case "lib-name":
		return c.setClientInfoField(&c.client.library, r.args[0], r.args[1])
	case "lib-ver":
		return c.setClientInfoField(&c.client.libraryVersion, r.args[0], r.args[1])
	}
	return keyspace.Reply{}, keyspace.Error("ERR Unrecognized option '" + truncate(r.args[0], maxEchoBytes) + "'")
}

func (c *conn) clientGetName(request) (keyspace.Reply, error) {
	if c.client.name == "" {
		return keyspace.Reply{}, nil
	}
	return keyspace.Bulk(c.client.name), nil
}

func (c *conn) clientID(request) (keyspace.Reply, error) { return keyspace.Int(c.id), nil }

// clientNoopToggle accepts switches such as CLIENT NO-EVICT and ignores them: Hydrastore has neither maxmemory-clients
// nor LRU statistics.
func (c *conn) clientNoopToggle(r request) (keyspace.Reply, error) {
	if value := resp.LowerName(r.args[0]); value != "on" && value != "off" {
		return keyspace.Reply{}, keyspace.ErrSyntax
	}
	return keyspace.OK(), nil
}

func (c *conn) clientInfo(request) (keyspace.Reply, error) {
	return verbatimReply(c.clientListLine(c.app.name)), nil
}

// clientList lists the connections of the same application to this node.
func (c *conn) clientList(r request) (keyspace.Reply, error) {
	if len(r.args) > 0 {
		return keyspace.Reply{}, unsupportedError("CLIENT LIST with a filter")
	}
	var list strings.Builder
	for _, other := range c.app.connections() {
		list.WriteString(other.clientListLine(c.app.name))
	}
	return verbatimReply(list.String()), nil
}

// clientListLine may be called by any goroutine.
func (c *conn) clientListLine(user string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, state := c.client, "N"
	if i.blocked {
		state = "b"
	} else if i.channels+i.patterns > 0 {
		state = "P"
	}
	return fmt.Sprintf(
		"id=%d addr=%s laddr=%s name=%s age=%d flags=%s db=%d sub=%d psub=%d user=%s resp=%d lib-name=%s lib-ver=%s\n",
		c.id, c.transport.raw.RemoteAddr(), c.transport.raw.LocalAddr(), i.name, time.Since(c.createdAt)/time.Second,
		state, i.db, i.channels, i.patterns, user, i.protocol, i.library, i.libraryVersion)
}
