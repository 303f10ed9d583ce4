package cli

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

func clusterTable(s session.ClusterStatus) *table {
	t := &table{head: []string{"name", "id", "role", "health", "state", "lag", "last contact", "peer", "api", "version"}}
	for _, m := range s.Members {
		health, lag, contact := "healthy", "", ""
		if !m.Healthy {
			health = "FAILING"
		}
		if m.Applied > 0 {
			lag = strconv.FormatUint(m.Lag, 10)
		}
		if m.LastContact >= 0 {
			contact = m.LastContact.Round(time.Millisecond).String()
		}
		t.add(m.Name, m.ID, m.Role, health, m.State, lag, contact, m.PeerAddress, m.APIAddress, m.Version)
	}
	t.foot = clusterSummary(s)
	if s.MemoryBudgetBytes > 0 {
		t.foot += "\nmemory budget: " + memoryText(s.MemoryBytes, s.MemoryBudgetBytes) + " used"
	}
	if moving := movingSummary(s); moving != "" {
		t.foot += "\n" + moving
	}
	return t
}

// movingSummary says why a cluster serves nobody, since when, and how it comes to serve again; "" = it serves. An
// operator may find nothing else of a command that was killed.
func movingSummary(s session.ClusterStatus) string {
	since := " since " + instant(s.PhaseSince)
	switch s.Phase {
	case session.MoveClosed:
		return "CLOSED" + since + ": the cluster serves nobody, because its sessions are being moved to another one.\n" +
			"If the move does not go on, repeat hydrastore migrate, or give it up: hydrastore cluster open --socket PATH"
	case session.MoveMoved:
		return "CLOSED" + since + ": the sessions were moved to another cluster, which serves them.\n" +
			"If it does not, repeat hydrastore migrate"
	case session.MoveFilling:
		return "CLOSED" + since + ": the cluster serves nobody, because a move or a restore into it is under way.\n" +
			"If that does not go on, repeat the command, or leave this cluster empty: hydrastore cluster open --force " +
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
	if sharesStore(s) {
		return "index " + strconv.FormatUint(s.CommitIndex, 10) + ", " + sessionCount(s) + "\n" + reserve(s)
	}
	return strings.Join([]string{
		leader, "term " + strconv.FormatUint(s.Term, 10), "index " + strconv.FormatUint(s.CommitIndex, 10), sessionCount(s),
	}, ", ") + "\n" + reserve(s)
}

func sharesStore(s session.ClusterStatus) bool {
	return slices.ContainsFunc(s.Members, func(m session.Member) bool { return m.Role == session.Peer })
}

// reserve says how many more servers can fail.
func reserve(s session.ClusterStatus) string {
	switch {
	case sharesStore(s) && !s.Healthy:
		return "The store that the servers share does not serve this one: its log says why."
	case sharesStore(s):
		return "The servers share a store. While it serves, one server is enough."
	case s.LeaderID == "":
		return "No server leads. If that lasts, start the servers that are unreachable: a majority must be alive.\n" +
			"If they run, they cannot reach or refuse each other: their logs say why."
	case s.Failures == 0:
		return "The cluster stops working if 1 more server fails."
	}
	if s.Failures == 1 {
		return "The cluster keeps working if 1 more server fails."
	}
	return "The cluster keeps working if " + plural(s.Failures, "more server") + " fail."
}

// sessionCount says whose sessions are counted when they are not all of the cluster's.
func sessionCount(s session.ClusterStatus) string {
	text := plural(s.Sessions, "session")
	if s.SessionsOf == "" {
		return text
	}
	for _, m := range s.Members {
		if m.ID == s.SessionsOf {
			return text + " of " + m.Name + " alone"
		}
	}
	return text + " of the asked node alone"
}
