package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"google.golang.org/protobuf/proto"
)

// The cluster's internal RPC methods.
const (
	methodConfirm  = "cluster.confirm"  // get the current term
	methodStats    = "cluster.stats"    // get the last log index and term
	methodAnnounce = "cluster.announce" // join, or update a member record
	methodChange   = "cluster.change"   // remove a member, leave, or transfer leadership
	methodProbe    = "cluster.probe"    // exchange bootstrap state
	methodAccept   = "cluster.accept"   // accept a bootstrap proposal
	methodInvite   = "cluster.invite"   // probe the given address
)

// registerHandlers registers the handlers of the internal methods with the link.
func (c *Cluster) registerHandlers() {
	c.RegisterRPCHandler(methodConfirm, c.serveTermQuery)
	c.RegisterRPCHandler(methodStats, protoHandler(c.serveRaftStats))
	c.RegisterRPCHandler(methodAnnounce, protoHandler(c.serveAnnounce))
	c.RegisterRPCHandler(methodChange, protoHandler(c.serveMembershipChange))
	c.link.RegisterRPCHandler(methodAnnounce, link.PurposeBootstrap, protoHandler(c.serveAnnounce))
	c.link.RegisterRPCHandler(methodProbe, link.PurposeBootstrap, protoHandler(c.bootstrap.serveProbe))
	c.link.RegisterRPCHandler(methodAccept, link.PurposeBootstrap, protoHandler(c.bootstrap.serveClusterProposal))
	c.link.RegisterRPCHandler(methodInvite, link.PurposeBootstrap, protoHandler(c.bootstrap.serveJoinInvitation))
}

// delayUntilRaftStarts returns a handler that runs h once Raft is running. Other members may learn of the bootstrap or
// of this node's admission slightly before it does. Their calls wait until then, or until the caller cancels.
func (c *Cluster) delayUntilRaftStarts(h link.Handler) link.Handler {
	return func(ctx context.Context, from link.Identity, payload []byte) ([]byte, error) {
		if c.identity.get().Removed {
			return h(ctx, from, payload) // Raft will never start
		}
		select {
		case <-c.ready:
		case <-c.ctx.Done():
			return nil, toRPCError(ErrClosed)
		case <-ctx.Done():
			return nil, toRPCError(ErrNoCluster)
		}
		if from.ClusterID != c.ClusterID() {
			return nil, toRPCError(newError(CodeConflict, "this node has joined a cluster other than %s", from.ClusterID))
		}
		return h(ctx, from, payload)
	}
}

// protoHandler adapts a function on protobuf messages to a link.Handler.
func protoHandler[Q any, PQ interface {
	*Q
	proto.Message
}, A proto.Message](h func(context.Context, link.Identity, PQ) (A, error)) link.Handler {
	return func(ctx context.Context, from link.Identity, payload []byte) ([]byte, error) {
		q := PQ(new(Q))
		if err := proto.Unmarshal(payload, q); err != nil {
			return nil, link.NewCallError(string(CodeInvalid), "the request cannot be decoded")
		}
		a, err := h(ctx, from, q)
		if err != nil {
			return nil, toRPCError(err)
		}
		return proto.Marshal(a)
	}
}

// callProtobufRPC calls method on a peer and decodes the response into a. See fromRPCError for its errors.
func (c *Cluster) callProtobufRPC(
	ctx context.Context, to link.Peer, p link.ConnPurpose, method string, q, a proto.Message,
) error {
	payload, err := proto.Marshal(q)
	if err != nil {
		return err
	}
	response, err := c.link.CallPeer(ctx, to, p, method, payload)
	if err != nil {
		return fromRPCError(err)
	}
	if to.NodeID != "" {
		c.peers.markAlive(to.NodeID)
	}
	return proto.Unmarshal(response, a)
}

// toRPCError converts an error to its RPC form.
func toRPCError(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return link.NewCallError(string(e.Code), err.Error())
	}
	return err
}

// IsReplyTooLarge reports whether the handler of a Call has run, but its response does not fit into a message.
func IsReplyTooLarge(err error) bool {
	e, fromPeer := errors.AsType[*link.CallError](err)
	return fromPeer && e.Code == link.CodeReplyTooLarge
}

// fromRPCError converts a peer's RPC error back to an *Error. A call that was interrupted after it was sent is
// ErrOutcomeUnknown. A call that was not executed keeps its link error, so that it can be retried.
func fromRPCError(err error) error {
	var e *link.CallError
	switch fromHandler := errors.As(err, &e); {
	case errors.Is(err, link.ErrUnreachable):
		return err
	case errors.Is(err, link.ErrUnknownOutcome),
		fromHandler && (e.Code == link.CodeCanceled || e.Code == link.CodeDeadline):
		return wrapError(CodeOutcomeUnknown, err, "the call was interrupted")
	case fromHandler:
		return &Error{Code: Code(e.Code), Message: e.Message}
	}
	return err
}

// serveTermQuery responds with this node's term. It is an atomic load, so a disk flush or a busy Raft loop does not
// delay it.
func (c *Cluster) serveTermQuery(context.Context, link.Identity, []byte) ([]byte, error) {
	term := c.Term()
	if term == 0 {
		return nil, toRPCError(ErrNoCluster)
	}
	return binary.BigEndian.AppendUint64(nil, term), nil
}

// queryTerm queries a voter for its term.
func (c *Cluster) queryTerm(ctx context.Context, id string) (uint64, error) {
	response, err := c.Call(ctx, id, methodConfirm, nil)
	if err != nil {
		return 0, err
	}
	if len(response) != 8 {
		return 0, newError(CodeInvalid, "node %s returned %d bytes for its term", id, len(response))
	}
	return binary.BigEndian.Uint64(response), nil
}

// serveRaftStats returns this node's term and log position.
func (c *Cluster) serveRaftStats(context.Context, link.Identity, *clusterpb.Stats) (*clusterpb.Stats, error) {
	r := c.raft.Load()
	if r == nil {
		return nil, ErrNoCluster
	}
	return c.raftStats(r), nil
}

func (c *Cluster) raftStats(r *raft.Raft) *clusterpb.Stats {
	index, term := lastLogPosition(r)
	return &clusterpb.Stats{
		Term: r.CurrentTerm(), LastIndex: index, LastTerm: term, AppliedIndex: c.applied.Load(), Draining: c.draining.Load(),
		BusyUs: (c.appending.total() + c.fsm.busy.total()).Microseconds(), Yielded: c.hasYieldedRecently(),
		LeaderUnreachable: c.leaderOutageRounds() >= roundsBeforeYield,
	}
}

// queryRaftStats returns the stats of a member, which may be this node.
func (c *Cluster) queryRaftStats(ctx context.Context, id string) (*clusterpb.Stats, error) {
	if id == c.NodeID() {
		return c.serveRaftStats(ctx, link.Identity{}, nil)
	}
	addr, ok := c.addressOf(id)
	if !ok {
		return nil, ErrUnknownNode
	}
	a := new(clusterpb.Stats)
	to := link.Peer{Addr: addr, NodeID: id}
	return a, c.callProtobufRPC(ctx, to, link.PurposeRPC, methodStats, new(clusterpb.Stats), a)
}

// queryMembers queries members concurrently, and returns by id the stats of those that respond before ctx is done.
func (c *Cluster) queryMembers(ctx context.Context, ids []string) map[string]*clusterpb.Stats {
	var (
		mu        sync.Mutex
		wg        sync.WaitGroup
		responses = map[string]*clusterpb.Stats{}
	)
	for _, id := range ids {
		wg.Go(func() {
			if stats, err := c.queryRaftStats(ctx, id); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[id] = stats
			}
		})
	}
	wg.Wait()
	return responses
}

// Call calls method on the given member, whose id is verified in the handshake. It returns ErrUnknownNode if there is
// no such member, or a link error: CallError with the handler's code, ErrUnreachable or ErrUnknownOutcome.
func (c *Cluster) Call(ctx context.Context, nodeID, method string, payload []byte) ([]byte, error) {
	addr, ok := c.addressOf(nodeID)
	if !ok {
		return nil, newError(CodeUnknownNode, "no member has the id %q", nodeID)
	}
	response, err := c.link.CallPeer(ctx, link.Peer{Addr: addr, NodeID: nodeID}, link.PurposeRPC, method, payload)
	if err == nil {
		c.peers.markAlive(nodeID)
	}
	return response, err
}

// runOnLeader runs a change on the leader, locally or by RPC. It retries across leader changes until the change
// succeeds, fails permanently, or ctx is done.
func (c *Cluster) runOnLeader(
	ctx context.Context,
	local func(context.Context) error,
	remote func(context.Context, link.Peer) error,
) error {
	for {
		err := c.tryOnLeader(ctx, local, remote)
		if !isMembershipChangeRetryable(err) {
			return err
		}
		_, changed := c.Leadership()
		select {
		case <-changed:
		case <-time.After(c.cfg.ElectionTimeout / 5):
		case <-ctx.Done():
			return wrapError(CodeNoLeader, err, "%v", context.Cause(ctx))
		case <-c.ctx.Done():
			return ErrClosed
		}
	}
}

func (c *Cluster) tryOnLeader(
	ctx context.Context,
	local func(context.Context) error,
	remote func(context.Context, link.Peer) error,
) error {
	r := c.raft.Load()
	if r == nil {
		return ErrNoCluster
	}
	if _, ok := c.LeaderEpoch(); ok {
		return local(ctx)
	}
	_, id := r.LeaderWithID()
	if id == "" || string(id) == c.NodeID() {
		return ErrNoLeader
	}
	addr, ok := c.addressOf(string(id))
	if !ok {
		return ErrNoLeader
	}
	return remote(ctx, link.Peer{Addr: addr, NodeID: string(id)})
}

// isMembershipChangeRetryable reports whether the change can be retried safely and may then succeed, on this or another
// leader.
func isMembershipChangeRetryable(err error) bool {
	return errors.Is(err, ErrNotLeader) || errors.Is(err, ErrNoLeader) || errors.Is(err, link.ErrUnreachable)
}
