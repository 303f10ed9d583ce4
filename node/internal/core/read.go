package core

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// MinIndexFreshness is the maximum staleness of a min_index read. Such reads must honor logouts and expiry (G3 and G4
// in docs/guarantees.md), and expiry may be at most one second late in total.
const MinIndexFreshness = 800 * time.Millisecond

// FreshnessPoll is how often a node rechecks the staleness while min_index reads wait.
const FreshnessPoll = 25 * time.Millisecond

// AwaitReadConsistency waits until this node may serve the call at the consistency that it requests. It fails during a
// migration.
func (c *Core) AwaitReadConsistency(ctx context.Context, call contract.Call) (ReadPoint, error) {
	point, err := c.AwaitReadAllowingMigration(ctx, call)
	if err == nil {
		err = c.CheckNotMigrating()
	}
	return point, err
}

// AwaitReadAllowingMigration is like AwaitReadConsistency, but also succeeds during a migration.
func (c *Core) AwaitReadAllowingMigration(ctx context.Context, call contract.Call) (ReadPoint, error) {
	if err := c.CheckLogAvailable(); err != nil {
		return ReadPoint{}, err
	}
	switch {
	case call.MinIndex != "":
		return c.readMinIndex(ctx, call.MinIndex)
	case call.Consistency == contract.Local:
		return c.LocalReadPoint()
	case call.Consistency == contract.Linearizable:
		return c.AwaitLinearizable(ctx)
	default:
		return ReadPoint{}, session.Invalid("consistency", "must be \"local\" or absent")
	}
}

// ReadPoint is the log position and staleness at which a read is served.
type ReadPoint struct {
	Index  uint64        // applied by this node
	TimeMS int64         // the log's time, for touch decisions; 0 unless the read is linearizable
	Age    time.Duration // staleness; 0 for a linearizable read
}

// AwaitLinearizable waits until this node has applied every write that was acknowledged before the call.
func (c *Core) AwaitLinearizable(ctx context.Context) (ReadPoint, error) {
	index, timeMS, err := c.log.ConfirmRead(ctx)
	if err == nil {
		err = contract.TakeTurn(ctx)
	}
	return ReadPoint{Index: index, TimeMS: timeMS}, err
}

// LocalReadPoint does not wait. It fails with CodeTooStale if this node's data may be older than Config.MaxStale.
func (c *Core) LocalReadPoint() (ReadPoint, error) {
	age, known := c.log.Staleness()
	if !known || age > c.config.MaxStale {
		return ReadPoint{}, &session.Error{
			Code: session.CodeTooStale, RetryAfter: contract.ElectionRetryAfter,
			Message: fmt.Sprintf(
				"no contact with a leader that has a quorum for longer than max_stale (%v)",
				c.config.MaxStale,
			),
		}
	}
	return ReadPoint{Index: c.log.AppliedIndex(), Age: age}, nil
}

// readMinIndex waits until this node has applied the log index in token and its data is fresh enough (see
// MinIndexFreshness).
func (c *Core) readMinIndex(ctx context.Context, token session.LogPosition) (ReadPoint, error) {
	index, err := c.parseIndexToken(token)
	if err != nil {
		return ReadPoint{}, err
	}
	if err := c.log.WaitApplied(ctx, index); err != nil {
		return ReadPoint{}, errMinIndexTimeout()
	}
	for {
		if err := contract.TakeTurn(ctx); err != nil {
			return ReadPoint{}, err
		}
		if age, isFresh := c.freshness(); isFresh {
			return ReadPoint{Index: c.log.AppliedIndex(), Age: age}, nil
		}
		if err := c.freshData.wait(ctx); err != nil {
			return ReadPoint{}, errMinIndexTimeout()
		}
	}
}

// freshness returns the staleness of this node's data, and whether a min_index read may use it.
func (c *Core) freshness() (age time.Duration, isFresh bool) {
	age, known := c.log.Staleness()
	return age, known && age <= MinIndexFreshness && !c.isExpiryLagging()
}

// newFreshnessPoller returns the poller that all min_index reads share. Thousands of them wait during an election, and
// their own polls would take the processors from it.
func (c *Core) newFreshnessPoller() *poller {
	return newPoller(func() bool {
		_, isFresh := c.freshness()
		return isFresh
	}, FreshnessPoll)
}

// isExpiryLagging reports whether this node may still hold sessions that are well past their deadline. That can happen
// with fresh data: a leader that has a quorum but cannot write because of a slow disk does not advance the replicated
// clock.
func (c *Core) isExpiryLagging() bool {
	limit := c.log.NowMS() - MinIndexFreshness.Milliseconds()
	if c.fsm.ClockMS() >= limit {
		return false
	}
	deadline, found := c.fsm.NextDeadlineMS()
	return found && deadline <= limit
}

func errMinIndexTimeout() *session.Error {
	return &session.Error{
		Code: session.CodeIndexTimeout, Field: "min_index", RetryAfter: contract.ElectionRetryAfter,
		Message: "this node did not reach that index within the request timeout; retry on another node or omit min_index",
	}
}

// LogHistoryID identifies the current sequence of log indexes, by the cluster and its number of restores. It changes
// when indexes restart.
func (c *Core) LogHistoryID() string {
	number, log := c.fsm.RestoreGeneration(), c.log.ID()
	if known := c.historyName.Load(); known != nil && known.number == number && known.log == log {
		return known.name
	}
	sum := sha256.Sum256([]byte(log))
	name := hex.EncodeToString(sum[:4]) + "-" + strconv.FormatUint(number, 10)
	if log != "" {
		c.historyName.Store(&historyIDCache{number: number, log: log, name: name})
	}
	return name
}

// historyIDCache caches the result of LogHistoryID, which every response carries.
type historyIDCache struct {
	number uint64
	log    string // the log's id
	name   string
}

// encodeIndexToken encodes a log index and the current LogHistoryID as a token for clients. It caches the last token,
// because all responses between two writes share it.
func (c *Core) encodeIndexToken(index uint64) session.LogPosition {
	history := c.LogHistoryID()
	if last := c.lastToken.Load(); last != nil && last.index == index && last.history == history {
		return last.token
	}
	token := session.LogPosition(history + ":" + strconv.FormatUint(index, 10))
	c.lastToken.Store(&indexToken{history: history, index: index, token: token})
	return token
}

type indexToken struct {
	history string
	index   uint64
	token   session.LogPosition
}

func (c *Core) parseIndexToken(token session.LogPosition) (uint64, error) {
	history, text, found := strings.Cut(string(token), ":")
	index, err := strconv.ParseUint(text, 10, 64)
	if !found || err != nil {
		return 0, session.Invalid("min_index", "must be the value of a Hydrastore-Index header")
	}
	if history != c.LogHistoryID() {
		return 0, &session.Error{
			Code: session.CodeHistoryMismatch, Field: "min_index",
			Message: "that index belongs to another cluster or predates a restore",
		}
	}
	return index, nil
}

// ResponseMetaForRead returns the response metadata of a read. Call it after reading: see ResponseMetaForState.
func (c *Core) ResponseMetaForRead(call contract.Call, p ReadPoint) session.ResponseMeta {
	m := c.ResponseMetaForState(p.Index)
	if call.Consistency == contract.Local || call.MinIndex != "" {
		m.Age = p.Age
	}
	return m
}

// ResponseMetaForState returns the response metadata for data that the caller has read from the state machine at index
// or later. Call it after reading. Its index then covers that data, so a min_index read with it returns nothing older.
func (c *Core) ResponseMetaForState(index uint64) session.ResponseMeta {
	return c.ResponseMetaForWrite(max(index, c.fsm.Index()))
}

// ResponseMetaForWrite returns the response metadata of a write.
func (c *Core) ResponseMetaForWrite(index uint64) session.ResponseMeta {
	return session.ResponseMeta{Index: c.encodeIndexToken(index), Age: -1}
}

// CatchUp waits until this node has applied every write that was acknowledged before the call. It returns only
// *session.Error.
func (c *Core) CatchUp(ctx context.Context) error {
	_, err := c.AwaitReadConsistency(ctx, contract.Call{})
	return contract.AsError("read", err)
}
