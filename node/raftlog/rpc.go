package raftlog

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// The RPC methods between nodes.
const (
	methodSubmit      = "node.submit"
	methodReadIndex   = "node.read_index"
	methodHeartbeat   = "node.heartbeat"
	methodTime        = "node.time"
	methodPeers       = "node.peers"
	methodWaitApplied = "node.wait_applied"
)

// codeNotLeading is the link error code of a node that is not the leader.
const codeNotLeading = "not_leading"

func (l *Log) registerHandlers() {
	l.cluster.RegisterRPCHandler(methodSubmit, l.handleSubmit)
	l.cluster.RegisterRPCHandler(methodReadIndex, l.handleReadIndex)
	l.cluster.RegisterRPCHandler(methodWaitApplied, l.handleWaitApplied)
	l.cluster.RegisterRPCHandler(methodHeartbeat,
		func(_ context.Context, _ cluster.Identity, payload []byte) ([]byte, error) {
			var heartbeat nodepb.Heartbeat
			if err := proto.Unmarshal(payload, &heartbeat); err != nil {
				return nil, err
			}
			return proto.Marshal(l.handleHeartbeat(&heartbeat))
		})
	l.cluster.RegisterRPCHandler(methodTime, func(context.Context, cluster.Identity, []byte) ([]byte, error) {
		return proto.Marshal(l.handleClockQuery())
	})
	l.cluster.RegisterRPCHandler(methodPeers, func(context.Context, cluster.Identity, []byte) ([]byte, error) {
		return proto.Marshal(l.localPeerStatuses())
	})
}

func (l *Log) handleSubmit(ctx context.Context, from cluster.Identity, payload []byte) ([]byte, error) {
	var request nodepb.SubmitRequest
	if err := proto.Unmarshal(payload, &request); err != nil {
		return nil, err
	}
	item := l.inbox.submit(from.NodeID, &request)
	select {
	case <-item.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.stopped:
		return nil, errNotLeading
	}
	if !request.AllResults && item.hasLargeResults() {
		return proto.Marshal(&nodepb.SubmitResponse{Outcome: nodepb.SubmitResponse_OUTCOME_RESULTS_OMITTED})
	}
	response := &nodepb.SubmitResponse{Outcome: item.outcome, Index: item.index}
	for _, result := range item.results {
		encoded, err := result.MarshalVT()
		if err != nil {
			return nil, err
		}
		response.Results = append(response.Results, encoded)
	}
	return proto.Marshal(response)
}

func (l *Log) handleReadIndex(ctx context.Context, from cluster.Identity, payload []byte) ([]byte, error) {
	var request nodepb.ReadIndexRequest
	if err := proto.Unmarshal(payload, &request); err != nil {
		return nil, err
	}
	response, err := l.leaderReadIndex(ctx, cluster.Vote{NodeID: from.NodeID, Term: request.Term})
	if errors.Is(err, errNotLeading) || errors.Is(err, cluster.ErrNotLeader) {
		return nil, cluster.RPCError(codeNotLeading, "this node is not the leader")
	}
	if err != nil {
		return nil, err
	}
	return proto.Marshal(response)
}
