package redis

import (
	"errors"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Redis never sheds SELECT or AUTH, so clients pipeline commands behind them. After a rejection, those would reach the
// previous database or application.

const errFailedSwitch keyspace.Error = "REJECTED an earlier SELECT or AUTH of this pipeline has failed"

// switchKinds is a set of the things that a command can change about its connection's keyspace.
type switchKinds uint8

const (
	switchesDatabase switchKinds = 1 << iota
	switchesApplication
)

func switchKindsOf(requests ...request) (kinds switchKinds) {
	for _, r := range requests {
		switch {
		case r.command == nil:
		case r.command.name == "select":
			kinds |= switchesDatabase
		case r.command.name == "auth" || r.command.name == "hello":
			kinds |= switchesApplication
		}
	}
	return kinds
}

// recordSwitches takes the outcome of requests. If a switch among them is shed, the further data commands of its
// pipeline are rejected, until a later part repeats it.
func (p *pipeline) recordSwitches(err error, requests ...request) {
	switch {
	case err == nil:
		p.previous.failedSwitches &^= switchKindsOf(requests...)
	case isDueToLoad(err):
		p.current.failedSwitches |= switchKindsOf(requests...)
	}
}

// isDueToLoad reports whether a request has failed that Redis would have run.
func isDueToLoad(err error) bool { return isTemporary(err) || errors.Is(err, resp.ErrBuffersFull) }

// recordAbortedSwitches is recordSwitches for the commands of a transaction that load has aborted.
func (p *pipeline) recordAbortedSwitches(kinds switchKinds) { p.current.failedSwitches |= kinds }

func (p *pipeline) hasFailedSwitch() bool {
	return p.current.failedSwitches != 0 || (p.previous.failedSwitches != 0 && p.mayBeSplit())
}
