package session

import "time"

// MigrationPhase specifies whether a cluster is serving, and if not, why.
type MigrationPhase string

const (
	PhaseOpen      MigrationPhase = "open"      // serving
	PhaseRestoring MigrationPhase = "restoring" // a backup or another cluster's state is being restored
	PhaseClosed    MigrationPhase = "closed"    // frozen for a migration, until MigrationReopen or MigrationLeave
	PhaseMigrated  MigrationPhase = "migrated"  // another cluster serves its sessions
)

// MigrationStatus is a cluster's migration state.
type MigrationStatus struct {
	Phase    MigrationPhase
	Origin   string    // the backup or cluster being restored, or last restored; "" = none
	Target   string    // after a migration, the id of the cluster that serves the sessions
	Number   uint64    // identifies the restore in progress, or the latest MigrationClose step; 0 = the cluster is serving
	At       time.Time // when the cluster stopped serving, in replicated time; zero while open
	Users    int       // with an account
	Sessions int       // may include expired sessions
	ResponseMeta
}

// MigrationStep is one step of a migration. Each field lists the kinds that use it.
type MigrationStep struct {
	Kind MigrationStepKind
	// Number identifies the earlier operation to which the step refers: a MigrationClose for MigrationReopen and
	// MigrationLeave, or a restore for MigrationFinish. For MigrationReopen, 0 means the latest MigrationClose.
	Number uint64
	Force  bool   // see MigrationReopen
	Target string // MigrationLeave: the id of the target cluster
	// MigrationFinish: the source of the restore, and the expected counts.
	Origin          string
	Users, Sessions int
}

// MigrationStepKind is the kind of a MigrationStep.
type MigrationStepKind string

const (
	// MigrationClose stops the cluster from serving. A closed cluster can be closed again; each close gets a new number.
	MigrationClose MigrationStepKind = "close"
	// MigrationReopen lets a closed cluster serve again. With Force it also reopens a migrated cluster with its old state,
	// or a restoring cluster with no state.
	MigrationReopen MigrationStepKind = "open"
	// MigrationLeave records in the source cluster that the target cluster serves the sessions from now on. It follows the
	// restore into the target and precedes MigrationFinish.
	MigrationLeave MigrationStepKind = "leave"
	// MigrationFinish makes the target cluster start serving, once the migrated data has been restored into it with
	// MigrationRestore. It fails with CodeExists if repeated.
	MigrationFinish MigrationStepKind = "finish"
)
