package service

import (
	"context"
	"net"
	"strconv"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/backup"
	"github.com/hydrastore/hydrastore/session"
)

// Cluster is what operators see and change of the servers that share the log.
type Cluster interface {
	// Members are the servers as this one knows them. It asks nobody.
	Members() []session.Member
	// Status is all that the log knows of them and of itself. It may ask them, and waits for nobody for long.
	Status(context.Context) session.ClusterStatus
	// Join lets the server at an address join. Remove ends a membership. Transfer hands leadership over. Their errors
	// are fit for callers.
	Join(ctx context.Context, address string) error
	Remove(ctx context.Context, id string) error
	Transfer(ctx context.Context, id string) error
}

// ClusterStatus implements session.Cluster. It waits for nobody for long, so that it also answers without a majority.
func (s *Service) ClusterStatus(ctx context.Context, c session.Call) (session.ClusterStatus, error) {
	if err := s.mayInspect(ctx, c); err != nil {
		return session.ClusterStatus{}, err
	}
	if err := s.core.CheckLog(); err != nil {
		return session.ClusterStatus{}, err
	}
	status := s.cluster.Status(ctx)
	status.FormatLevel, status.Time, status.Sessions = s.fsm.FormatLevel(), instant(s.fsm.ClockMS()),
		s.fsm.Stats().Sessions
	status.MemoryBytes, status.MemoryBudgetBytes = s.fsm.MemoryBytes(), s.fsm.SmallestNode().Budget()
	status.SessionsOf = s.config.Owner
	status.Phase, status.PhaseSince = backup.PhaseOf(s.fsm.Moving())
	return status, nil
}

// mayInspect lets admins see the cluster's state by this node's own knowledge: an admin's key that this node knows is
// enough, so that the page also works when no majority does.
func (s *Service) mayInspect(ctx context.Context, c session.Call) error {
	if c.Operator {
		return nil
	}
	if c.Key.IsZero() {
		return session.ErrKeyMissing()
	}
	spent := s.spentOf(ctx, c).own
	readable, cancel := context.WithTimeout(ctx, session.ElectionPause)
	defer cancel()
	_, _ = s.core.ReadLinearizable(readable) // the newest knowledge, if a majority is there to ask
	c.Consistency = session.Local
	record, ok, _ := s.open(
		ctx, c, session.Presented{Key: c.Key, Address: c.Address}, spent,
	) // a local read waits for no write
	if !ok && s.fsm.Phase() == fsm.PhaseFilling {
		return s.core.CheckOpen() // the key may be one of those that are on their way
	}
	if !ok {
		return session.ErrUnauthenticated()
	}
	if p := (&principal{call: c, record: record}); !p.has(session.RoleAdmin) {
		return session.ErrNeedsRole(session.RoleAdmin)
	}
	return nil
}

// AddMember implements session.Cluster.
func (s *Service) AddMember(ctx context.Context, c session.Call, peerAddress string) (session.Meta, error) {
	host, port, err := net.SplitHostPort(peerAddress)
	if number, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || host == "" || number == 0 {
		return session.Meta{}, session.Invalid(
			"peer_address",
			"must be host:port, where the node that is to join listens for peers",
		)
	}
	return s.changeCluster(ctx, c, func(ctx context.Context) error { return s.cluster.Join(ctx, peerAddress) })
}

// RemoveMember implements session.Cluster.
func (s *Service) RemoveMember(ctx context.Context, c session.Call, nodeID string) (session.Meta, error) {
	return s.changeCluster(ctx, c, func(ctx context.Context) error { return s.cluster.Remove(ctx, nodeID) })
}

// TransferLeadership implements session.Cluster.
func (s *Service) TransferLeadership(ctx context.Context, c session.Call, nodeID string) (session.Meta, error) {
	return s.changeCluster(ctx, c, func(ctx context.Context) error { return s.cluster.Transfer(ctx, nodeID) })
}

func (s *Service) changeCluster(
	ctx context.Context,
	c session.Call,
	change func(context.Context) error,
) (session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := s.mayChangeCluster(ctx, c); err != nil {
		return session.Meta{}, err
	}
	if err := change(ctx); err != nil {
		return session.Meta{}, err
	}
	return s.core.WriteMeta(s.log.Applied()), nil
}

// mayChangeCluster lets operators through while sessions are moved, too: nobody else could replace a member that is
// lost then, and what is sealed is not served before each member can open it.
func (s *Service) mayChangeCluster(ctx context.Context, c session.Call) error {
	if c.Operator {
		_, err := s.core.ReadDuringMigration(ctx, session.Call{})
		return session.AsError("read", err)
	}
	_, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	return err
}

// Ready returns nil if a linearizable request, or with local a local read, would be served. It never blocks.
func (s *Service) Ready(local bool) error {
	if err := s.core.CheckLog(); err != nil {
		return err
	}
	most := s.config.RequestTimeout // a shorter loss of the leader is waited out by requests
	if local {
		most = s.config.MaxStale
	}
	age, known := s.log.Age()
	if !known {
		return session.ErrStarting("it has not caught up with the cluster yet")
	}
	if err := s.core.CheckOpen(); err != nil { // before what is not written, or compared, while it does not
		return err
	}
	if _, seeded := s.fsm.Policy(session.DefaultPolicyName); !seeded {
		return session.ErrStarting("the cluster's first values are not written yet")
	}
	if !s.sealing.Ready() {
		return session.ErrStarting("its encryption.passphrase is compared with the cluster's")
	}
	if age > most {
		return &session.Error{
			Code:       session.CodeNoQuorum,
			RetryAfter: session.ElectionPause,
			Message:    "no leader with a majority has been heard of for longer than requests wait",
		}
	}
	return nil
}

// backupAuthority admits an operator even while the cluster is closed for a move.
func (s *Service) backupAuthority(ctx context.Context, c session.Call) (*fsmpb.Caller, error) {
	if c.Operator {
		return &fsmpb.Caller{System: true}, s.mayChangeCluster(ctx, c)
	}
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return nil, err
	}
	return p.authority(false, fsmpb.Role_ROLE_ADMIN), nil
}
