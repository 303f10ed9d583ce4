package raftlog

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// readPoint is the index and time at which a linearizable read may be served.
type readPoint struct {
	index  uint64 // applied by this node
	timeMS int64  // leader time
}

// readGate obtains read indexes for linearizable reads. One request to the leader serves all waiting reads.
type readGate struct {
	log       *Log
	coalescer *batching.QueryCoalescer[readPoint]
	queryCtx  sharedQueryContext
}

// maxReadIndexQueries limits a node's concurrent read index queries. With batching.OverlapAfter between their starts,
// that covers a round trip of 8 ms.
const maxReadIndexQueries = 16

func newReadGate(l *Log) *readGate {
	g := &readGate{log: l, queryCtx: sharedQueryContext{stopped: l.stopped}}
	g.coalescer = batching.NewQueryCoalescer(batching.CoalescerConfig[readPoint]{
		MaxInFlight: maxReadIndexQueries,
		Query: func(reads int) (readPoint, error) {
			l.metrics.readsPerRound.Observe(float64(reads))
			return g.fetchReadPoint()
		},
	})
	return g
}

// wait blocks until this node has applied every write acknowledged before the call.
func (g *readGate) wait(ctx context.Context) (readPoint, error) {
	point, err := g.coalescer.Wait(ctx)
	if err != nil {
		return readPoint{}, err
	}
	if err := g.log.cluster.WaitApplied(ctx, point.index); err != nil {
		return readPoint{}, contract.ErrNoQuorum()
	}
	return point, nil
}

// fetchReadPoint retries across leader changes until it gets a read index. It stops after the request timeout, since
// all reads of the round began earlier and have timed out by then.
func (g *readGate) fetchReadPoint() (readPoint, error) {
	timeout := time.After(g.log.config.RequestTimeout)
	for pause := retryMin; ; {
		point, changed, err := g.queryLeaderForReadIndex()
		if err == nil {
			return point, nil
		}
		select {
		case <-changed:
			pause = retryMin
		case <-time.After(pause):
			pause = min(2*pause, retryMax)
		case <-timeout:
			return readPoint{}, contract.ErrNoQuorum()
		case <-g.log.stopped:
			return readPoint{}, contract.ErrStopping()
		}
	}
}

// queryLeaderForReadIndex makes one attempt with the current leader. changed is closed when the leader changes.
func (g *readGate) queryLeaderForReadIndex() (point readPoint, changed <-chan struct{}, err error) {
	lead, changed := g.log.cluster.Leadership()
	if lead.NodeID == "" {
		return readPoint{}, changed, errNotLeading
	}
	limited := g.queryCtx.get(changed, g.log.config.RequestTimeout/attemptsPerRequest)
	point, err = g.queryReadIndex(limited, lead)
	return point, changed, err
}

// queryReadIndex queries the leader once. A follower includes its current term, read after its reads began, as its
// vote.
func (g *readGate) queryReadIndex(ctx context.Context, lead cluster.Leadership) (readPoint, error) {
	g.log.metrics.readRounds.Inc()
	if lead.Self {
		response, err := g.log.leaderReadIndex(ctx)
		if err != nil {
			return readPoint{}, err
		}
		return readPoint{index: response.Index, timeMS: response.TimeMs}, nil
	}
	payload, err := proto.Marshal(&nodepb.ReadIndexRequest{Term: g.log.cluster.Term()})
	if err != nil {
		return readPoint{}, err
	}
	encoded, err := g.log.cluster.Call(ctx, lead.NodeID, methodReadIndex, payload)
	if err != nil {
		return readPoint{}, err
	}
	var response nodepb.ReadIndexResponse
	if err := proto.Unmarshal(encoded, &response); err != nil {
		return readPoint{}, err
	}
	g.log.time.observeLeaderTime(response.Epoch, response.TimeMs*1000)
	return readPoint{index: response.Index, timeMS: response.TimeMs}, nil
}

// attemptsPerRequest is how many read index queries can time out within one request timeout.
const attemptsPerRequest = 5

// sharedQueryContext provides the context for queries. It expires after a fraction of the request timeout or on a
// leader change, so a hung leader is abandoned as soon as another is elected. Many queries share one context, because
// its timer and goroutine cost more than a query.
type sharedQueryContext struct {
	mu       sync.Mutex
	ctx      context.Context
	changed  <-chan struct{} // cancels ctx, as does stopped
	stopped  <-chan struct{}
	deadline time.Time
}

// get returns a context that is canceled by changed, and expires after between 3/4 of limit and limit.
func (s *sharedQueryContext) get(changed <-chan struct{}, limit time.Duration) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.changed == changed && s.deadline.Sub(now) > limit*3/4 {
		return s.ctx
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	go func() {
		defer cancel()
		select {
		case <-changed:
		case <-s.stopped:
		case <-ctx.Done():
		}
	}()
	s.ctx = ctx
	s.changed = changed
	s.deadline = now.Add(limit)
	return ctx
}

var errNotLeading = errors.New("this node is not the leader")

// leaderReadIndex serves a local or remote read index request on the leader.
func (l *Log) leaderReadIndex(ctx context.Context, votes ...cluster.Vote) (*nodepb.ReadIndexResponse, error) {
	l.leader.requests.Add(1)
	epoch := l.leader.epoch.Load()
	nowMS, ok := l.time.now(epoch)
	if epoch == 0 || !ok {
		return nil, errNotLeading
	}
	if err := l.leader.awaitOverdueExpiries(ctx, nowMS); err != nil {
		return nil, err
	}
	index, confirmed, err := l.cluster.ReadIndex(ctx, votes...)
	if err != nil {
		return nil, err
	}
	if confirmed != epoch {
		return nil, errNotLeading
	}
	return &nodepb.ReadIndexResponse{Index: index, Epoch: epoch, TimeMs: nowMS}, nil
}
