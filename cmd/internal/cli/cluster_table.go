package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

func clusterTable(s session.ClusterStatus) *table {
	t := &table{header: []string{"name", "id", "role", "health", "state", "lag", "last contact", "peer", "api", "version"}}
	for _, m := range s.Members {
		var lag, contact string
		health := "healthy"
		if !m.Healthy {
			health = "FAILING"
		}
		if m.Applied > 0 {
			lag = strconv.FormatUint(m.Lag, 10)
		}
		if m.LastContact >= 0 {
			contact = m.LastContact.Round(time.Millisecond).String()
		}
		t.addRow(m.Name, m.ID, m.Role, health, m.State, lag, contact, m.PeerAddress, m.APIAddress, m.Version)
	}
	t.footer = clusterSummary(s)
	if s.MemoryBudgetBytes > 0 {
		t.footer += "\nmemory budget: " + formatMemoryUsage(s.MemoryBytes, s.MemoryBudgetBytes) + " used"
	}
	if s.UserMemoryBudgetBytes < s.MemoryBudgetBytes {
		t.footer += "\nmemory for users: " + formatMemoryUsage(s.UserMemoryBytes, s.UserMemoryBudgetBytes) +
			" used; the rest of the budget is reserved for applications"
	}
	for _, shed := range s.Shed {
		t.footer += "\n" + shedSummary(shed)
	}
	if state := migrationSummary(s); state != "" {
		t.footer += "\n" + state
	}
	return t
}

func shedSummary(s session.ShedRequests) string {
	owner := "clients without a key"
	switch {
	case s.Application != "":
		owner = "application " + s.Application
	case s.User != "":
		owner = "user " + s.User
	}
	return fmt.Sprintf("OVERLOAD: this node rejected %d requests of %s, the last at %s", s.Count, owner,
		formatTime(s.LastAt))
}

// migrationSummary explains why and since when a migration has stopped the cluster from serving, and how to reopen it.
// It returns "" if the cluster is serving. If the migrate command was killed, this may be the operator's only sign of
// it.
func migrationSummary(s session.ClusterStatus) string {
	since := " since " + formatTime(s.PhaseSince)
	switch s.Phase {
	case session.PhaseClosed:
		return "CLOSED" + since + ": the cluster is not serving, because it is being migrated to another cluster.\n" +
			"If the migration has stalled, repeat hydrastore migrate, or abort it: hydrastore cluster open --socket PATH"
	case session.PhaseMigrated:
		return "CLOSED" + since + ": the sessions were migrated to another cluster, which now serves them.\n" +
			"If it does not, repeat hydrastore migrate"
	case session.PhaseRestoring:
		return "CLOSED" + since + ": the cluster is not serving, because a migration or restore into it is in progress.\n" +
			"If it has stalled, repeat the command, or reset this cluster to empty: hydrastore cluster open --force " +
			"--socket PATH"
	}
	return ""
}

func clusterSummary(s session.ClusterStatus) string {
	leader := "no leader"
	for _, m := range s.Members {
		if m.ID == s.LeaderID && s.LeaderID != "" {
			leader = "leader " + m.Name
		}
	}
	if usesSharedStore(s) {
		return "index " + strconv.FormatUint(s.CommitIndex, 10) + ", " + formatSessionCount(s) + "\n" +
			formatFaultTolerance(s)
	}
	return strings.Join([]string{
		leader, "term " + strconv.FormatUint(s.Term, 10), "index " + strconv.FormatUint(s.CommitIndex,
			10), formatSessionCount(s),
	}, ", ") + "\n" + formatFaultTolerance(s)
}

func usesSharedStore(s session.ClusterStatus) bool {
	return slices.ContainsFunc(s.Members, func(m session.Member) bool { return m.Role == session.Peer })
}

// formatFaultTolerance describes how many more servers can fail.
func formatFaultTolerance(s session.ClusterStatus) string {
	switch {
	case usesSharedStore(s) && !s.Healthy:
		return "This server cannot use the shared store: see its log."
	case usesSharedStore(s):
		return "The servers share a store. While it is available, one server is enough."
	case s.LeaderID == "":
		return "There is no leader. If this persists, start the unreachable servers: a majority must be alive.\nIf they " +
			"are running, they cannot connect or they reject each other: see their logs."
	case s.Failures == 0:
		return "The cluster stops working if 1 more server fails."
	}
	if s.Failures == 1 {
		return "The cluster keeps working if 1 more server fails."
	}
	return "The cluster keeps working if " + pluralize(s.Failures, "more server") + " fail."
}

// formatSessionCount formats the session count, naming the node if sessions are node-local.
func formatSessionCount(s session.ClusterStatus) string {
	text := pluralize(s.Sessions, "session")
	if s.SessionsOf == "" {
		return text
	}
	for _, m := range s.Members {
		if m.ID == s.SessionsOf {
			return text + " of " + m.Name + " only"
		}
	}
	return text + " of this node only"
}
