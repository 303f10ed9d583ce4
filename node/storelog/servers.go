package storelog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Members returns the servers listed in the head.
func (l *Log) Members() []session.Member {
	h := l.known.Load()
	if h == nil {
		return nil
	}
	members := make([]session.Member, len(h.Servers))
	for i, s := range h.Servers {
		members[i] = session.Member{
			ID: s.ID, Name: s.Name, APIAddress: s.APIAddress, Version: s.Version, FormatLevel: s.FormatLevel,
			Role: session.Peer, Healthy: true, State: session.Alive, LastContact: time.Duration(max(0,
				l.clock.nowMS()-s.SeenMS)) * time.Millisecond, SentinelAddress: s.SentinelAddress,
		}
		if s.ID == l.self.ID {
			members[i].Applied, members[i].LastContact = l.AppliedIndex(), -1
		}
	}
	return members
}

// SettingsMismatches returns the names of the servers whose shared settings differ from this one's.
func (l *Log) SettingsMismatches() (names []string) {
	h := l.known.Load()
	if h == nil {
		return nil
	}
	for _, s := range h.Servers {
		if s.ID != l.self.ID && s.SharedSettings != l.self.SharedSettings {
			names = append(names, s.Name)
		}
	}
	return names
}

// Status returns this server's view of the log, without accessing the store.
func (l *Log) Status(context.Context) session.ClusterStatus {
	status := session.ClusterStatus{
		ClusterID: l.ID(),
		NodeID:    l.self.ID,
		Applied:   l.AppliedIndex(),
		Members:   l.Members(),
		Healthy:   l.Ready() == nil,
	}
	if h := l.known.Load(); h != nil {
		status.CommitIndex, status.Term = h.Number, term
	} else {
		status.Members = []session.Member{{
			ID: l.self.ID, Name: l.self.Name, APIAddress: l.self.APIAddress, Version: l.self.Version,
			FormatLevel: l.self.FormatLevel, Role: session.Peer, State: session.Alive, LastContact: -1,
		}}
	}
	status.Failures = l.failuresTolerated()
	return status
}

// failuresTolerated returns how many servers may still fail. While the store is available, one server is enough.
func (l *Log) failuresTolerated() int {
	h := l.known.Load()
	if h == nil || l.Ready() != nil {
		return 0
	}
	others, now := 0, l.clock.nowMS()
	for _, s := range h.Servers {
		if s.ID != l.self.ID && now-s.SeenMS <= serverExpiry.Milliseconds() {
			others++
		}
	}
	return others
}

func errMembershipUnsupported() error {
	return session.Errorf(
		session.CodeConflict,
		"the servers of this log share a store: every server that uses it is a member, and there is no leader",
	)
}

// AddMember returns CodeConflict: a server is a member as long as it uses the store.
func (l *Log) AddMember(context.Context, string) error { return errMembershipUnsupported() }

// RemoveMember returns CodeConflict; see Join.
func (l *Log) RemoveMember(context.Context, string) error { return errMembershipUnsupported() }

// TransferLeadership returns CodeConflict: there is no leader.
func (l *Log) TransferLeadership(context.Context, string) error { return errMembershipUnsupported() }

// serverCount returns the number of servers that share the log, at least 1. h may be nil.
func (h *logHead) serverCount() int {
	if h == nil {
		return 1
	}
	return max(1, len(h.Servers))
}
