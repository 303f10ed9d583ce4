package link

import (
	"errors"
	"fmt"
)

// handshakeRejectReason is why one side aborts the handshake. It is sent as a number, and each side formats its own
// message, so that no peer-controlled text reaches a log.
type handshakeRejectReason byte

const (
	admitted         handshakeRejectReason = 0
	rejectVersion    handshakeRejectReason = 1
	rejectAuthMethod handshakeRejectReason = 2
	rejectProof      handshakeRejectReason = 3
	rejectCluster    handshakeRejectReason = 4
	rejectNotJoined  handshakeRejectReason = 5
	rejectSameNode   handshakeRejectReason = 6
	rejectWrongNode  handshakeRejectReason = 7
)

// authorizePeer checks the peer's hello message and returns the reason to reject it, if any. isDialer is true on the
// dialing side. wantNodeID is the required node id, or "" for any.
func (l *Link) authorizePeer(local, remote helloMessage, isDialer bool, wantNodeID string) handshakeRejectReason {
	switch {
	case remote.auth != local.auth:
		return rejectAuthMethod
	case wantNodeID != "" && remote.id.NodeID != wantNodeID:
		return rejectWrongNode
	case local.purpose == PurposeRaft && remote.id.NodeID == local.id.NodeID:
		return rejectSameNode
	case local.purpose == PurposeBootstrap:
		return admitted
	}
	return l.checkSameCluster(local, remote, isDialer)
}

// checkSameCluster compares the two sides' cluster ids, for connections that require both to be in the same cluster.
func (l *Link) checkSameCluster(local, remote helloMessage, isDialer bool) handshakeRejectReason {
	mine, theirs := local.id.ClusterID, remote.id.ClusterID
	switch {
	case mine != "" && theirs != "":
		if mine != theirs {
			return rejectCluster
		}
		return admitted
	case mine == "":
		if l.cfg.AllowBeforeJoin != nil && l.cfg.AllowBeforeJoin(remote.id, local.purpose) {
			return admitted
		}
		return rejectNotJoined
	case isDialer:
		// The peer has no cluster id yet, so the peer decides, through its Config.AllowBeforeJoin.
		return admitted
	}
	return rejectNotJoined
}

// message tells the local operator what is wrong and how to fix it. keySource names the file or setting that holds the
// gossip keys.
func (r handshakeRejectReason) message(local, remote helloMessage, wantNodeID, keySource string) string {
	switch r {
	case rejectVersion:
		return "the peers use different protocol versions: run releases that are at most one apart"
	case rejectAuthMethod:
		return fmt.Sprintf("this node authenticates with %s, node %s with %s: "+tlsMismatchHint,
			local.auth, remote.id.NodeID, remote.auth)
	case rejectProof:
		return fmt.Sprintf("node %s has none of this node's gossip keys: give both the same keys (this node reads them "+
			"from %s); if they are the same, the connection is being intercepted",
			remote.id.NodeID, keySource)
	case rejectCluster:
		return fmt.Sprintf("this node belongs to cluster %s, node %s to cluster %s: "+
			"two clusters never merge; correct the join list, or remove the data of the node that is to move",
			local.id.ClusterID, remote.id.NodeID, remote.id.ClusterID)
	case rejectNotJoined:
		return fmt.Sprintf("this node has cluster id %q, node %s has %q: a node without a cluster must join first",
			local.id.ClusterID, remote.id.NodeID, remote.id.ClusterID)
	case rejectSameNode:
		return fmt.Sprintf("both sides have node id %s: it has the last known address of another member; start or remove "+
			"that member. If two processes have this id, a data directory was copied", local.id.NodeID)
	case rejectWrongNode:
		if wantNodeID == "" {
			return fmt.Sprintf("node %s dialed this address and expected a node other than %s: the members' addresses are out "+
				"of date", remote.id.NodeID, local.id.NodeID)
		}
		return fmt.Sprintf("expected node %s, but found node %s: the address was reassigned or its node lost its disk",
			wantNodeID, remote.id.NodeID)
	}
	return fmt.Sprintf("rejected by node %s for a reason that this release does not know (%d)", remote.id.NodeID, byte(r))
}

// handshakeRejectedError is a rejected handshake. It matches ErrRejected, and also ErrWrongNode if that is the reason.
type handshakeRejectedError struct {
	reason handshakeRejectReason
	text   string
}

func (e *handshakeRejectedError) Error() string { return ErrRejected.Error() + ": " + e.text }

func (e *handshakeRejectedError) Unwrap() []error {
	if e.reason == rejectWrongNode {
		return []error{ErrRejected, ErrWrongNode}
	}
	return []error{ErrRejected}
}

// isHandshakeRejection distinguishes a rejected handshake from a lost connection.
func isHandshakeRejection(err error) bool { return errors.Is(err, ErrRejected) }
