package service

import (
	"cmp"
	"context"
	"net"
	"strconv"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/backup"
	"github.com/hydrastore/hydrastore/session"
)

// Cluster reports and changes the set of servers that share the log.
type Cluster interface {
	// NodeID returns the id of this server.
	NodeID() string
	// Members returns the servers that this one knows, without network access.
	Members() []session.Member
	// Status returns the state of the log and its servers. It may query them, but waits only briefly.
	Status(context.Context) session.ClusterStatus
	// AddMember adds the server at an address, Remove removes a member, and Transfer transfers leadership. Their errors
	// can be returned to clients.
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
func (s *Service) ClusterStatus(ctx context.Context, c contract.Call) (session.ClusterStatus, error) {
	if err := s.authorizeClusterStatusRead(ctx, c); err != nil {
		return session.ClusterStatus{}, err
	}
	if err := s.core.CheckLogAvailable(); err != nil {
		return session.ClusterStatus{}, err
	}
	status := s.cluster.Status(ctx)
	status.FormatLevel, status.Time, status.Sessions = s.fsm.FormatLevel(), timeFromMS(s.fsm.ClockMS()),
		s.fsm.Stats().Sessions
	status.MemoryBytes, status.MemoryBudgetBytes = s.fsm.MemoryBytes(), s.fsm.MinMemoryNode().BudgetBytes()
	status.SessionsOf = s.config.Owner
	status.Phase, status.PhaseSince = backup.MigrationPhaseOf(s.fsm.MigrationStatus())
	return status, nil
}

// authorizeClusterStatusRead authorizes the caller from this node's local state, so that the status is available
// without a quorum.
func (s *Service) authorizeClusterStatusRead(ctx context.Context, c contract.Call) error {
	if c.Operator {
		return nil
	}
	if c.Key.IsZero() {
		return errKeyMissing()
	}
	superseded := s.checkSupersededKeys(ctx, c).caller
	readable, cancel := context.WithTimeout(ctx, contract.ElectionRetryAfter)
	defer cancel()
	_, _ = s.core.AwaitLinearizable(readable) // catch up if there is a quorum
	c.Consistency = contract.Local
	record, ok, _ := s.resolveKey(ctx, c, callerKey, superseded) // a local read waits for no write
	if !ok && s.fsm.MigrationPhase() == fsm.PhaseRestoring {
		return s.core.CheckNotMigrating() // the key may not have been restored yet
	}
	if !ok {
		return session.ErrUnauthenticated()
	}
	return (&principal{call: c, record: record}).require(contract.ScopeRead)
}

// AddMember adds the node that waits at peerAddress (host:port of its peer port) to the cluster. It requires role admin
// and works on every node. A malformed address is CodeInvalid.
func (s *Service) AddMember(ctx context.Context, c contract.Call, peerAddress string) (session.ResponseMeta, error) {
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
func (s *Service) RemoveMember(ctx context.Context, c contract.Call, nodeID string) (session.ResponseMeta, error) {
	return s.changeMembership(ctx, c, func(ctx context.Context) error { return s.cluster.RemoveMember(ctx, nodeID) })
}

// TransferLeadership makes nodeID the leader; "" selects the most up-to-date voter. It requires role admin and works on
// every node.
func (s *Service) TransferLeadership(
	ctx context.Context, c contract.Call, nodeID string,
) (session.ResponseMeta, error) {
	return s.changeMembership(ctx, c, func(ctx context.Context) error { return s.cluster.TransferLeadership(ctx, nodeID) })
}

// RepairLog replaces an unreadable log in an external store with this server's state. It is for operators only
// (Call.Operator), and the request timeout does not apply. CodeConflict: the log is readable or not in an external
// store, this server has no state, or force is not set and another server may still be using the log.
func (s *Service) RepairLog(ctx context.Context, c contract.Call, force bool) (session.ResponseMeta, error) {
	if !c.Operator {
		ctx, cancel := s.core.WithTimeout(ctx)
		defer cancel()
		return session.ResponseMeta{}, cmp.Or[error](s.authorizeClusterChange(ctx, c), contract.ErrOperatorOnly())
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

func (s *Service) changeMembership(
	ctx context.Context,
	c contract.Call,
	change func(context.Context) error,
) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := s.authorizeClusterChange(ctx, c); err != nil {
		return session.ResponseMeta{}, err
	}
	if err := change(ctx); err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(s.log.AppliedIndex()), nil
}

// authorizeClusterChange authorizes a membership change. It accepts the operator socket even during a migration: no
// other caller could replace a lost member then, and encrypted values are not served until every member can decrypt
// them.
func (s *Service) authorizeClusterChange(ctx context.Context, c contract.Call) error {
	if c.Operator {
		_, err := s.core.AwaitReadAllowingMigration(ctx, contract.Call{})
		return contract.AsError("read", err)
	}
	_, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	return err
}

// Ready returns nil if a linearizable request, or with local a local read, would be served. It never blocks.
func (s *Service) Ready(forLocalReads bool) error {
	if err := s.core.CheckLogAvailable(); err != nil {
		return err
	}
	limit := s.config.RequestTimeout // requests wait out a shorter leader loss
	if forLocalReads {
		limit = s.config.MaxStale
	}
	age, known := s.log.Staleness()
	if !known {
		return contract.ErrStarting("it has not caught up with the cluster yet")
	}
	if err := s.core.CheckNotMigrating(); err != nil {
		// check this first: a migration pauses the creation of defaults and the passphrase check
		return err
	}
	if _, seeded := s.fsm.Policy(session.DefaultPolicyName); !seeded {
		return contract.ErrStarting("the cluster's first values are not written yet")
	}
	if !s.sealing.Ready() {
		return contract.ErrStarting("its encryption.passphrase is being checked against the cluster's")
	}
	if age > limit {
		return &session.Error{
			Code:       session.CodeNoQuorum,
			RetryAfter: contract.ElectionRetryAfter,
			Message:    "no contact with a leader that has a quorum for longer than the request timeout",
		}
	}
	return nil
}

// authorizeBackup admits an operator even while the cluster is closed for a migration.
func (s *Service) authorizeBackup(ctx context.Context, c contract.Call) (*fsmpb.Caller, error) {
	if c.Operator {
		return &fsmpb.Caller{System: true}, s.authorizeClusterChange(ctx, c)
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeBackup)
	if err != nil {
		return nil, err
	}
	return p.toCallerProto(contract.ScopeBackup), nil
}
