package contract

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// Cluster manages the cluster. The status requires ScopeRead, and changes ScopeAdmin. Every method works on any node.
type Cluster interface {
	ClusterStatus(ctx context.Context, c Call) (session.ClusterStatus, error)
	// AddMember invites the node that waits at peerAddress (host:port of its peer port) into this cluster.
	AddMember(ctx context.Context, c Call, peerAddress string) (session.ResponseMeta, error)
	RemoveMember(ctx context.Context, c Call, nodeID string) (session.ResponseMeta, error)
	// RepairLog replaces an unreadable log in Redis or DynamoDB with this server's state. It is for operators only.
	// Without force it fails while another server may still be using the log.
	RepairLog(ctx context.Context, c Call, force bool) (session.ResponseMeta, error)
	// Reseal re-encrypts, under the current passphrase, the values that earlier passphrases sealed. It processes one page
	// of the sessions after cursor.
	Reseal(ctx context.Context, c Call, cursor string) (session.ResealResult, error)
	// TransferLeadership makes nodeID the leader; "" = an up-to-date voter.
	TransferLeadership(ctx context.Context, c Call, nodeID string) (session.ResponseMeta, error)
}

// ValidatePassphrase validates a passphrase from which seal keys are derived. The error never contains it.
func ValidatePassphrase(password string) error {
	switch {
	case password == "" || password == "default_password":
		return session.Invalid(
			"encryption.passphrase",
			"must not be empty or the example value: generate one, for example with: head -c 24 /dev/urandom | base64",
		)
	case len(password) < MinPassphraseBytes:
		return session.Invalid("encryption.passphrase", "has at least %d bytes, this has %d", MinPassphraseBytes,
			len(password))
	case len(password) > session.MaxPasswordBytes:
		return session.TooLarge("encryption.passphrase", "has at most %d bytes", session.MaxPasswordBytes)
	}
	return nil
}
