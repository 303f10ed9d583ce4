package admin

import (
	"context"
	"net"
	"strconv"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/backup"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// ClusterService reports the cluster's status and changes its members.
type ClusterService struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	cluster    Cluster
	authorizer *access.Authorizer
	owner      string
}

// Cluster reports and changes the set of servers that share the log.
type Cluster interface {
	// NodeID returns the id of this server.
	NodeID() string
	// Members returns the servers that this one knows, without network access.
	Members() []session.Member
	// Status returns the state of the log and its servers. It may query them, but waits only briefly.
	Status(context.Context) session.ClusterStatus
	// AddMember adds the server at an address, RemoveMember removes a member, and TransferLeadership changes the leader.
	// Their errors can be returned to clients.
	AddMember(ctx context.Context, address string) error
	RemoveMember(ctx context.Context, id string) error
	TransferLeadership(ctx context.Context, id string) error
}

// repairableCluster is a Cluster whose log is in an external store, which can lose records.
type repairableCluster interface {
	RepairLog(ctx context.Context, force bool) error
}

// ClusterStatus returns this node's view of the cluster: members, leader, indexes, phase and memory. It requires
// contract.ScopeRead. It waits only briefly for other nodes, so it also works without a quorum.
func (s *ClusterService) ClusterStatus(ctx context.Context, c contract.Call) (session.ClusterStatus, error) {
	if err := s.authorizer.AuthorizeWithoutQuorum(ctx, c, contract.ScopeRead); err != nil {
		return session.ClusterStatus{}, err
	}
	if err := s.core.CheckLogAvailable(); err != nil {
		return session.ClusterStatus{}, err
	}
	status := s.cluster.Status(ctx)
	status.FormatLevel = s.fsm.FormatLevel()
	status.Time = s.core.WallTime(s.fsm.ClockMS())
	status.Sessions = s.fsm.Stats().Sessions
	status.MemoryBytes = s.fsm.MemoryBytes()
	status.MemoryBudgetBytes = s.fsm.MinMemoryNode().BudgetBytes()
	status.UserMemoryBytes, status.UserMemoryBudgetBytes = s.fsm.UserMemory()
	status.Shed = s.core.ShedRequests()
	status.SessionsOf = s.owner
	status.Phase, status.PhaseSince = backup.MigrationPhaseOf(s.fsm.MigrationStatus())
	return status, nil
}

// AddMember adds the node that waits at peerAddress (host:port of its peer port) to the cluster. It requires role admin
// and works on every node. A malformed address is CodeInvalid.
func (s *ClusterService) AddMember(
	ctx context.Context, c contract.Call, peerAddress string,
) (session.ResponseMeta, error) {
	host, port, err := net.SplitHostPort(peerAddress)
	if number, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || host == "" || number == 0 {
		return session.ResponseMeta{}, session.Invalid(
			"peer_address",
			"must be the host:port of the joining node's peer listener",
		)
	}
	return s.changeMembership(ctx, c, func(ctx context.Context) error { return s.cluster.AddMember(ctx, peerAddress) })
}

// RemoveMember removes a node from the cluster. It requires role admin and works on every node.
func (s *ClusterService) RemoveMember(
	ctx context.Context, c contract.Call, nodeID string,
) (session.ResponseMeta, error) {
	return s.changeMembership(ctx, c, func(ctx context.Context) error { return s.cluster.RemoveMember(ctx, nodeID) })
}

// TransferLeadership makes nodeID the leader; "" selects an up-to-date voter. It requires role admin and works on
// every node.
func (s *ClusterService) TransferLeadership(
	ctx context.Context, c contract.Call, nodeID string,
) (session.ResponseMeta, error) {
	return s.changeMembership(ctx, c, func(ctx context.Context) error { return s.cluster.TransferLeadership(ctx, nodeID) })
}

// RepairLog replaces an unreadable log in an external store with this server's state. It is for operators only
// (Call.Operator), and the request timeout does not apply. CodeConflict: the log is readable or not in an external
// store, this server has no state, or force is not set and another server may still be using the log.
func (s *ClusterService) RepairLog(ctx context.Context, c contract.Call, force bool) (session.ResponseMeta, error) {
	if !c.Operator {
		ctx, cancel := s.core.WithTimeout(ctx)
		defer cancel()
		if _, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin); err != nil {
			return session.ResponseMeta{}, err
		}
		return session.ResponseMeta{}, contract.ErrOperatorOnly()
	}
	cluster, ok := s.cluster.(repairableCluster)
	if !ok {
		return session.ResponseMeta{}, session.Errorf(session.CodeConflict,
			"only a log in Redis or DynamoDB can be repaired; for a Raft log see hydrastore recover")
	}
	if err := cluster.RepairLog(ctx, force); err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(s.log.AppliedIndex()), nil
}

func (s *ClusterService) changeMembership(
	ctx context.Context, c contract.Call, change func(context.Context) error,
) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if _, err := s.authorizer.AuthorizeDuringMigration(ctx, c, contract.ScopeAdmin); err != nil {
		return session.ResponseMeta{}, err
	}
	if err := change(ctx); err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(s.log.AppliedIndex()), nil
}
