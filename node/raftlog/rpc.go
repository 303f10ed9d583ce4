package raftlog

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// The methods that nodes call at each other.
const (
	methodSubmit    = "node.submit"
	methodReadIndex = "node.read_index"
	methodHeartbeat = "node.heartbeat"
	methodTime      = "node.time"
	methodPeers     = "node.peers"
)

// codeNotLeading is the link code of a refusal by a node that does not lead.
const codeNotLeading = "not_leading"

func (l *Log) handleCalls() {
	l.cluster.Handle(methodSubmit, l.handleSubmit)
	l.cluster.Handle(methodReadIndex, l.handleReadIndex)
	l.cluster.HandleQuickly(methodReadIndex, l.answerReadIndex)
	l.cluster.Handle(methodHeartbeat, func(_ context.Context, _ cluster.Identity, payload []byte) ([]byte, error) {
		var heartbeat nodepb.Heartbeat
		if err := proto.Unmarshal(payload, &heartbeat); err != nil {
			return nil, err
		}
		return proto.Marshal(l.handleHeartbeat(&heartbeat))
	})
	l.cluster.Handle(methodTime, func(context.Context, cluster.Identity, []byte) ([]byte, error) {
		return proto.Marshal(l.handleTime())
	})
	l.cluster.Handle(methodPeers, func(context.Context, cluster.Identity, []byte) ([]byte, error) {
		return proto.Marshal(l.reportPeers())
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
	answer, err := l.leaderReadIndex(ctx, cluster.Vote{NodeID: from.NodeID, Term: request.Term})
	if errors.Is(err, errNotLeading) || errors.Is(err, cluster.ErrNotLeader) {
		return nil, cluster.RPCError(codeNotLeading, "this node does not lead")
	}
	if err != nil {
		return nil, err
	}
	return proto.Marshal(answer)
}

// answerReadIndex is handleReadIndex where the follower's vote is enough, and nothing else has to be waited for.
func (l *Log) answerReadIndex(from cluster.Identity, payload []byte) ([]byte, bool) {
	var request nodepb.ReadIndexRequest
	if err := proto.Unmarshal(payload, &request); err != nil {
		return nil, false
	}
	answer := l.readIndexNow(cluster.Vote{NodeID: from.NodeID, Term: request.Term})
	if answer == nil {
		return nil, false
	}
	encoded, err := proto.Marshal(answer)
	return encoded, err == nil
}
