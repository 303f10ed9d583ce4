package redis

import (
	"errors"
	"log/slog"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

const errNoAuth keyspace.Error = "NOAUTH Authentication required."

// sendError writes an error reply. It also records connection-level problems, such as an unsupported command, as
// incidents of the application.
func (c *conn) sendError(err error) {
	feature, unsupported := errors.AsType[unsupportedError](err)
	_, isReply := errors.AsType[keyspace.Error](err)
	_, malformed := errors.AsType[resp.ProtocolError](err)
	switch {
	case !unsupported && !isReply && !malformed:
		c.sendServiceError(err)
		return
	case c.keyspace == nil:
	case unsupported:
		c.keyspace.Report(session.IncidentUnsupported, string(feature))
		if _, logged := c.app.logged.LoadOrStore(feature, true); !logged {
			c.server.config.Logger.LogAttrs(c.ctx, slog.LevelWarn, "an application sent an unsupported Redis command",
				slog.String("application", c.app.name), slog.String("command", string(feature)))
		}
	case errors.Is(err, resp.ErrBuffersFull):
		c.keyspace.Report(session.IncidentBuffersFull, "")
		c.server.metrics.quotaExceeded.WithLabelValues(c.app.name, quotaBuffers).Inc()
		c.server.quotaLog.Log(c.server.config.Logger, slog.LevelWarn, quotaBuffers+" of "+c.app.name,
			"rejecting the commands of an application whose share of the connection buffers is full",
			slog.String("application", c.app.name))
	}
	c.out.WriteReply(keyspace.ErrorReply(err))
}

// sendServiceError chooses the code by how client libraries react. Measured with a server that fails a GET twice:
//
//	                     LOADING   TRYAGAIN, CLUSTERDOWN   closed without a reply
//	go-redis 9.23.0      retries   retries                 retries
//	redis-py 8.2.1       retries   fails                   retries
//	ioredis 5.11.1       fails     fails                   retries
//	node-redis, phpredis fail      fail                    fail
//
// If another node may succeed, the connection closes, and a load balancer sends the client there. Without a quorum the
// reply is LOADING. An unknown outcome must not be retried, so it has a code that libraries do not know.
func (c *conn) sendServiceError(err error) {
	e, ok := errors.AsType[*session.Error](err)
	if !ok {
		e = &session.Error{Code: session.CodeInternal, Message: "internal error; see the log of the node"}
	}
	prefix, message := "ERR ", e.Message
	if e.Field != "" {
		message = e.Field + ": " + message
	}
	if isTemporaryRejection(err) {
		prefix = c.temporaryRejectionPrefix()
	}
	switch e.Code {
	case session.CodeUnavailable:
		if !errors.Is(err, contract.ErrNoSpace) {
			c.closing = true
			return
		}
		prefix = "OOM " // every node rejects new data, and the connection still serves reads and deletions
	case session.CodeUnauthenticated, session.CodeCallerUnauthenticated:
		c.forceLogout()
		prefix, message = "", string(errNoAuth)
	case session.CodeOutcomeUnknown:
		prefix = "OUTCOMEUNKNOWN "
	case session.CodeTooLarge:
		prefix = keyspace.CodeTooLarge + " "
	case session.CodeInternal:
		c.server.config.Logger.LogAttrs(c.ctx, slog.LevelError, "internal error in the Redis protocol",
			slog.Any("cause", err))
	}
	c.out.WriteReply(keyspace.ErrorReply(keyspace.Error(prefix + message)))
}

// isTemporary reports whether the same request may soon succeed at this node.
func isTemporary(err error) bool {
	return isTemporaryRejection(err) || session.CodeOf(err) == session.CodeOutcomeUnknown
}

// isTemporaryRejection reports whether err is temporary, and the request has had no effect.
func isTemporaryRejection(err error) bool {
	switch session.CodeOf(err) {
	case session.CodeNoQuorum, session.CodeOverloaded, session.CodeTooStale, session.CodeIndexTimeout:
		return true
	}
	return false
}
