package session

import "time"

// ApplicationUsage is what an application stores. The counts include expired keys that await removal.
type ApplicationUsage struct {
	// UsersRecognised is true once a session has had a user under the current profile. Only then are sessions without a
	// user known to be anonymous.
	UsersRecognised bool

	UserSessions       int // with a recognised user
	UnreadableSessions int // sessions whose latest value could not be parsed, with or without a user
	SessionsWithoutTTL int // they end only if the policy has a timeout
	PlainKeys          int
	MemoryBytes        int64 // accounted bytes of sessions, plain keys, scripts and subscriptions
	QuotaBytes         int64 // the effective memory quota; 0 = none, because the cluster's memory budget is not known yet
	// The part of MemoryBytes that is not sessions, and its limit: three quarters of QuotaBytes.
	PlainKeyBytes, PlainKeyQuotaBytes int64
	Databases                         [Databases]DatabaseUsage
	Incidents                         []Incident // at most 64, sorted by kind and detail
}

// Databases is the number of Redis databases of an application.
const Databases = 16

// DatabaseUsage counts the keys of a database, both sessions and plain keys.
type DatabaseUsage struct{ Keys, Expiring int }

// Incident counts the occurrences of one failure of an application in the whole cluster. Client libraries often
// hide such failures. Nodes replicate their counts within about a second.
type Incident struct {
	Kind   IncidentKind
	Detail string // a command's name, a session prefix or a key class; never a key or value
	Count  int64
	LastAt time.Time
}

// IncidentKind is the kind of an Incident.
type IncidentKind string

// The kinds of incidents.
const (
	IncidentUnsupported IncidentKind = "unsupported_command"
	IncidentTooLarge    IncidentKind = "too_large"
	IncidentStaleWrite  IncidentKind = "stale_write" // suppressed by a tombstone
	IncidentOutOfMemory IncidentKind = "out_of_memory"
	IncidentEvicted     IncidentKind = "evicted"
	IncidentScriptLimit IncidentKind = "script_limit"
	IncidentOverloaded  IncidentKind = "overloaded"   // rejected beyond the application's fair share
	IncidentBuffersFull IncidentKind = "buffers_full" // rejected beyond its share of a node's connection buffers

	IncidentLoginAfterRevoke IncidentKind = "login_after_revoke" // see EventLoginAfterRevoke
)

// OtherIncidents is the Incident.Detail under which new details are counted once an application has 64 incidents.
const OtherIncidents = "other"
