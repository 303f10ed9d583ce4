package redis

import (
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Redis never sheds SELECT or AUTH, so clients pipeline commands behind them. After a rejection, those would reach the
// previous database or application.

const errFailedSwitch keyspace.Error = "REJECTED an earlier SELECT or AUTH of this pipeline has failed"

// recordFailedSwitch rejects the further data commands of a pipeline, if one of the requests that err has prevented
// would have changed their database or application.
func (c *conn) recordFailedSwitch(err error, requests ...request) {
	isShed := isTemporary(err) || errors.Is(err, resp.ErrBuffersFull)
	if isShed && slices.ContainsFunc(requests, switchesKeyspace) {
		c.failedSwitch = true
	}
}

func switchesKeyspace(r request) bool {
	return r.command != nil && slices.Contains([]string{"select", "auth", "hello"}, r.command.name)
}
