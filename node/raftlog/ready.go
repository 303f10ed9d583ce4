package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Ready returns an error if, as far as the log is concerned, this node should not receive requests. It never blocks.
func (l *Log) Ready() error {
	if hung := l.cluster.CheckHungDisk(); hung != nil {
		return errHungDisk(hung)
	}
	if l.cluster.LeaderUnreachableFor() >= l.config.RequestTimeout { // requests wait out a shorter outage
		return &session.Error{
			Code: session.CodeNoQuorum, RetryAfter: contract.ElectionRetryAfter,
			Message: "this node cannot connect to the leader; check firewalls and the leader's peer.advertise",
		}
	}
	if stalled := l.cluster.StalledFor(); stalled > l.config.RequestTimeout {
		return &session.Error{
			Code: session.CodeUnavailable, RetryAfter: contract.ElectionRetryAfter,
			Message: fmt.Sprintf("this node is the leader and has completed no write for %v", stalled.Round(time.Second)),
		}
	}
	return nil
}

// CheckVoter returns a CodeUnavailable error until the leader has confirmed that this node votes. See
// cluster.Cluster.IsConfirmedVoter.
func (l *Log) CheckVoter() error {
	if l.cluster.IsConfirmedVoter() {
		return nil
	}
	return contract.ErrStarting(cmp.Or(l.WaitReason(), "the leader has not confirmed that it votes"))
}

// Drain tells the other nodes, when they ask, that this node is about to stop.
func (l *Log) Drain() { l.cluster.Drain() }

// WaitReason returns what a node that is not ready is waiting for, if known.
func (l *Log) WaitReason() string { return l.cluster.WaitReason() }

// checkHungDisk returns an error if this node believes it is the leader and its disk is hung. A follower with a hung
// disk still forwards its commands.
func (l *Log) checkHungDisk() error {
	if hung := l.cluster.CheckHungDisk(); hung != nil && l.IsLeader() {
		return errHungDisk(hung)
	}
	return nil
}

func errHungDisk(hung error) *session.Error {
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: contract.ElectionRetryAfter,
		Message: fmt.Sprintf("this node cannot write: %v; retry on another node", hung),
	}
}

// annotateErrorIfDiskHung adds the disk's state to an error that a hung disk may have caused. The code is unchanged,
// because it describes the outcome.
func (l *Log) annotateErrorIfDiskHung(err error) error {
	code := session.CodeOf(err)
	if code != session.CodeNoQuorum && code != session.CodeOutcomeUnknown {
		return err
	}
	hung := l.cluster.CheckHungDisk()
	if hung == nil {
		return err
	}
	var original *session.Error
	if !errors.As(err, &original) {
		return err
	}
	explained := *original
	explained.Message = fmt.Sprintf("%s. The cause is this node: %v", original.Message, hung)
	return &explained
}
