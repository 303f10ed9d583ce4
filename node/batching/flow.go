package batching

import (
	"context"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The groups of flows besides those of the applications.
const (
	groupRevocations   = "revocations"   // logouts and revocations without an application's key
	groupUnknownKeys   = "unknown keys"  // logouts with a key that has just ended or is superseded, which has no owner
	groupLogins        = "logins"        // the steps of logins, which would otherwise each wait a turn of all active users
	groupServices      = "services"      // the last step of the logins that a service sends, which can be many and large
	groupRequests      = "requests"      // all other requests by REST, forward auth, pages and compatibility protocols
	groupTouches       = "touches"       // in no queue; see TouchFlow
	groupBarriers      = "barriers"      // in no queue; see BarrierFlow
	groupRevalidations = "revalidations" // in no queue; see RevalidationFlow
	groupCluster       = "cluster"       // the nodes' own writes, such as queued touches, and those of operators
	groupBackground    = "background"    // the nodes' writes that an application causes: incidents and reclassification
	groupOverflow      = "overflow"      // only at the leader; see maxOverflowBatches
	groupExpensive     = "expensive"     // see WithExtraWork
)

// The causes of the revocations that have flows of their own, which the requests with a user's valid keys cannot fill.
const (
	causeProviderLogout = "provider logout"
	causeKeyReuse       = "key reuse"
)

// Flow names the share of the log that a command uses. Groups have equal shares, and so do the owners within a group.
type Flow struct {
	Group string
	Owner fsm.KeyOwner // zero if the command has no known key, like the first step of a login
	// Subgroup makes several owners count as one, within whose share they take turns; "" = none. A service can log in any
	// number of users, so the sessions that services have created are in the subgroup with their policy's name.
	Subgroup string
	// Cause separates the revocations that the owner has not requested from its logouts; "" = none.
	Cause string
}

// path separates its parts by control characters, which no name contains.
func (f Flow) path() []string {
	var suffix string
	if f.Cause != "" {
		suffix = "\x01" + f.Cause
	}
	if f.Subgroup != "" {
		return []string{f.Group, "\x00" + f.Subgroup + suffix, f.Owner.Name}
	}
	return []string{f.Group, f.Owner.Name + suffix, ""}
}

// Share returns f, or the flow of all users of its Subgroup if it has one.
func (f Flow) Share() Flow {
	if f.Subgroup == "" {
		return f
	}
	return Flow{Group: f.Group + " in subgroup " + f.Subgroup, Cause: f.Cause}
}

// ClusterFlow returns the flow of the writes of the nodes and of operators.
func ClusterFlow() Flow { return Flow{Group: groupCluster} }

// IsCluster reports whether f holds the writes of the nodes and of operators.
func (f Flow) IsCluster() bool { return f.Group == groupCluster }

// IsUnauthenticated reports whether f holds writes that need no valid key: logouts with keys that have just become
// invalid, or password attempts and their failures.
func (f Flow) IsUnauthenticated() bool {
	return f.Group == groupUnknownKeys || f == Flow{Group: groupLogins}
}

// ApplicationFlow returns the flow of an application's writes.
func ApplicationFlow(name string) Flow {
	return Flow{Group: "application " + name, Owner: fsm.KeyOwner{Name: name, IsApplication: true}}
}

// TouchFlow returns the flow that is charged for the space of a caller's pending touches. Its writes have another
// flow, so that its checks still work when the writes have used their share.
func TouchFlow(owner fsm.KeyOwner, servicePolicy string) Flow {
	return Flow{Group: groupTouches, Owner: owner, Subgroup: servicePolicy}
}

// TimestampFlow returns the flow in which a node writes an application's pending saves of timestamps. They are already
// acknowledged, so they must not wait behind its other writes.
func TimestampFlow(application fsm.KeyOwner) Flow {
	return Flow{Group: "timestamps of " + application.Name, Owner: application}
}

// BarrierFlow returns the flow that is charged for the no-ops of the barriers that a user causes.
func BarrierFlow(user string) Flow {
	return Flow{Group: groupBarriers, Owner: fsm.KeyOwner{Name: user}}
}

// RevalidationFlow returns the flow that is charged for the space of the revalidations of a user's sessions at an
// identity provider. All users divide one share, because their idle sessions would otherwise fill any reserve.
func RevalidationFlow(user string) Flow {
	return Flow{Group: groupRevalidations, Owner: fsm.KeyOwner{Name: user}, Subgroup: "identity providers"}
}

// RecheckFlow returns the flow that is charged for the space of the rechecks of all directories' users.
func RecheckFlow() Flow { return Flow{Group: groupRevalidations} }

// applicationRevocationFlow returns the flow of an application's deletions. They can be expensive, and the leader holds
// back whole groups for that, so no other caller's logouts are in their group.
func applicationRevocationFlow(owner fsm.KeyOwner) Flow {
	return Flow{Group: groupRevocations + " of " + owner.Name, Owner: owner}
}

type queueFlowKey struct{}

// WithQueueFlow sets the flow in which a Submit with the returned context waits, for a command that a node writes on
// behalf of a caller. The command's space is still charged to ChargedFlowOf it.
func WithQueueFlow(ctx context.Context, f Flow) context.Context {
	return context.WithValue(ctx, queueFlowKey{}, f)
}

// queueFlow returns the flow in which a command waits, given FlowOf it.
func queueFlow(ctx context.Context, classified Flow) Flow {
	if f, ok := ctx.Value(queueFlowKey{}).(Flow); ok {
		return f
	}
	if declaredExtraWork(ctx) > 0 {
		classified.Group = groupExpensive
	}
	return classified
}

type attemptOwnerKey struct{}

// WithAttemptsOf charges the space of the password attempts that are submitted with the returned context to the owner
// of a valid key. Their commands do not contain that key.
func WithAttemptsOf(ctx context.Context, k fsm.KeyDescription) context.Context {
	return context.WithValue(ctx, attemptOwnerKey{}, Flow{Group: groupLogins, Owner: k.Owner, Subgroup: k.ServicePolicy})
}

// ChargedFlowOf returns the flow that is charged for the space of a command. It differs from FlowOf only after
// WithAttemptsOf.
func ChargedFlowOf(ctx context.Context, c *fsmpb.Command, m *fsm.Machine) Flow {
	f := FlowOf(c, m)
	if ofOwner, ok := ctx.Value(attemptOwnerKey{}).(Flow); ok && f == (Flow{Group: groupLogins}) {
		return ofOwner
	}
	return f
}

// FlowOf returns the flow of a command.
func FlowOf(c *fsmpb.Command, m *fsm.Machine) Flow {
	key, caller := keyOf(c)
	owner := fsm.KeyOwner{Name: caller.GetVerified().GetUser()} // a password can take the place of a key
	var policy string
	if len(key) == len(session.KeyHash{}) {
		switch k := m.DescribeKey(session.KeyHash(key)); {
		case revokesByReuse(c, k):
			return Flow{Group: groupRevocations, Owner: k.Owner, Subgroup: k.ServicePolicy, Cause: causeKeyReuse}
		case k.IsSuperseded && c.GetRotateByDevice() == nil: // it may have no effect, and can then be replayed
			owner = fsm.KeyOwner{}
		default:
			owner, policy = k.Owner, k.ServicePolicy
		}
	}
	switch {
	case c.GetRevokeIdentity() != nil && caller.GetSystem():
		return Flow{Group: groupRevocations, Owner: m.IdentityOwner(c.GetRevokeIdentity()), Cause: causeProviderLogout}
	case isRevocation(c) && owner.IsApplication:
		return applicationRevocationFlow(owner)
	case isRevocation(c) && key != nil && owner == fsm.KeyOwner{}:
		return Flow{Group: groupUnknownKeys}
	case isRevocation(c):
		return Flow{Group: groupRevocations, Owner: owner, Subgroup: policy}
	case len(c.GetTransact().GetIncidents()) > 0:
		return Flow{Group: groupBackground, Owner: owner}
	case caller.GetSystem() && c.GetTransact() != nil:
		return Flow{Group: groupBackground, Owner: fsm.KeyOwner{Name: c.GetTransact().GetApplication(), IsApplication: true}}
	case caller.GetSystem() || isMaintenance(c) || isChunkOfImport(c, m):
		return ClusterFlow()
	case owner.IsApplication:
		return ApplicationFlow(owner.Name)
	case key == nil && c.GetCreateSession() != nil:
		return Flow{Group: groupLogins, Owner: fsm.KeyOwner{Name: c.GetCreateSession().GetUser()}}
	case c.GetCreateSession() != nil:
		// The leader holds back whole groups for their bytes. In groupLogins, that would delay each step of every login.
		return Flow{Group: groupServices, Owner: owner, Subgroup: policy}
	case isLoginStep(c):
		return Flow{Group: groupLogins, Owner: owner, Subgroup: policy}
	}
	return Flow{Group: groupRequests, Owner: owner, Subgroup: policy}
}

// CheckFlow returns CodeOverloaded for the flow of fsm.Machine.FragmentingApplication, and of an application for which
// fsm.Machine.IsPaused. Their deletions have another flow.
func CheckFlow(f Flow, m *fsm.Machine) error {
	application := f.Owner.Name
	switch {
	case !f.Owner.IsApplication || f != ApplicationFlow(application):
		return nil
	case application == m.FragmentingApplication():
		return errMustWait("this node must first defragment the memory that the application has freed")
	case m.IsPaused(application):
		return errMustWait("a node must first write a snapshot, and has no memory for what the application overwrites")
	}
	return nil
}

func errMustWait(reason string) error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: fairqueue.ErrShed,
		Message: reason + "; the request was not executed",
	}
}

// revokesByReuse reports whether a command is a logout or a touch that ends its session, because its key is superseded.
func revokesByReuse(c *fsmpb.Command, k fsm.KeyDescription) bool {
	isLogoutOrTouch := c.GetRevokeSession() != nil || c.GetTouchSession() != nil
	return isLogoutOrTouch && k.IsSuperseded && !k.IsDeviceBound
}

// keyOf returns the hash of the key that a client presented for a command, or nil, and the command's caller, or nil.
func keyOf(c *fsmpb.Command) (hash []byte, caller *fsmpb.Caller) {
	kind := c.KindMessage()
	if authorized, ok := kind.(interface{ GetCaller() *fsmpb.Caller }); ok {
		caller = authorized.GetCaller()
	}
	if hash = caller.GetKeyHash(); hash != nil {
		return hash, caller
	}
	switch kind := kind.(type) {
	case *fsmpb.CreateSession: // its key is new
	case *fsmpb.RedeemSiteCode:
		hash = kind.GetCodeHash()
	case *fsmpb.Chunk:
		hash = kind.GetOwner()
	case interface{ GetKeyHash() []byte }:
		hash = kind.GetKeyHash()
	}
	return hash, caller
}

// CallerKeyHash returns the hash of the key that a client presented for a command, or nil.
func CallerKeyHash(c *fsmpb.Command) []byte {
	hash, _ := keyOf(c)
	return hash
}

func isLoginStep(c *fsmpb.Command) bool {
	switch kind := c.Kind.(type) {
	case *fsmpb.Command_TakeAttempt, *fsmpb.Command_RefundAttempt, *fsmpb.Command_UseChallenge,
		*fsmpb.Command_CreateSession, *fsmpb.Command_LoginFailed:
		return true
	case *fsmpb.Command_PutSecondFactors:
		reason := kind.PutSecondFactors.GetReason()
		return reason == fsmpb.PutSecondFactors_REASON_USED || reason == fsmpb.PutSecondFactors_REASON_RECOVERY_CODE_USED
	}
	return false
}

// isRevocation reports whether a command only ends sessions, or deletes keys as session libraries do at a logout.
func isRevocation(c *fsmpb.Command) bool {
	switch kind := c.Kind.(type) {
	case *fsmpb.Command_RevokeSession, *fsmpb.Command_RevokeSessions, *fsmpb.Command_RevokeUserSessions,
		*fsmpb.Command_RevokeIdentity, *fsmpb.Command_DeleteUser:
		return true
	case *fsmpb.Command_Transact:
		transactions := kind.Transact.GetTransactions()
		doesMore := func(t *fsmpb.Transaction) bool { return !OnlyDeletes(t) }
		return len(transactions) > 0 && !slices.ContainsFunc(transactions, doesMore)
	}
	return false
}

// OnlyDeletes reports whether all commands of a transaction are deletions.
func OnlyDeletes(t *fsmpb.Transaction) bool {
	doesMore := func(o *fsmpb.Operation) bool { return !keyspace.IsDeletion(o.GetName()) }
	return !slices.ContainsFunc(t.GetOperations(), doesMore)
}

// isChunkOfImport reports whether a command is a part of a large record that a restore or a migration sends. A limit
// for clients must not reject it, because the cluster has already dropped its data.
func isChunkOfImport(c *fsmpb.Command, m *fsm.Machine) bool {
	chunk := c.GetChunk()
	return chunk != nil && len(chunk.Owner) == 0 && m.MigrationStatus().Phase == fsm.PhaseRestoring
}

// isMaintenance reports whether a node submits the command by itself, regularly.
func isMaintenance(c *fsmpb.Command) bool {
	switch c.Kind.(type) {
	case *fsmpb.Command_NoOp, *fsmpb.Command_TouchBatch, *fsmpb.Command_HoldLease, *fsmpb.Command_ReportMemory,
		*fsmpb.Command_RevalidateSession, *fsmpb.Command_RecheckUser, *fsmpb.Command_ReplaceSealed,
		*fsmpb.Command_PauseApplication:
		return true
	}
	return false
}
