package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/session"
)

// clusterView is the template data for the cluster page.
type clusterView struct {
	session.ClusterStatus
	Servers  []memberView // leader first
	Topology topologyDiagram
	Clock    displayTime
	Away     []string // names of unreachable servers
}

// memberView is a cluster member formatted for display.
type memberView struct {
	session.Member
	Condition string // health, as display text
	Level     string // levelWarn or levelBad; "" = healthy
	Contact   string // time since last contact; "" = unknown, or the leader
	Disk      string // free disk space; "" = unknown
	Full      bool   // the disk is nearly full
	Here      bool   // this server rendered the page
}

// Severity levels, used as CSS classes.
const (
	levelWarn = "warn"
	levelBad  = "bad"
)

// lowDiskBytes is the free disk space below which a warning appears. It is enough for the log and two snapshots of a
// small cluster.
const lowDiskBytes = 1 << 30

// Alive reports whether the server is reachable.
func (m memberView) Alive() bool { return m.State == session.Alive }

// Leads reports whether the server is the leader.
func (m memberView) Leads() bool { return m.Role == roleLeader }

// Voters returns the number of voting servers.
func (v clusterView) Voters() (n int) {
	for _, s := range v.Servers {
		if s.Role != session.NonVoter {
			n++
		}
	}
	return n
}

// Shared reports whether the servers share a store, in which case there is no leader.
func (v clusterView) Shared() bool { return usesSharedStore(v.ClusterStatus) }

func usesSharedStore(status session.ClusterStatus) bool {
	return slices.ContainsFunc(status.Members, func(m session.Member) bool { return m.Role == session.Peer })
}

// healthSummary is the page's headline: whether users can log in, and how many failures the cluster tolerates.
type healthSummary struct{ Level, Text, More string }

// Verdict summarizes the cluster's health.
func (v clusterView) Verdict() healthSummary {
	if why := v.notServingReason(); why != "" {
		return healthSummary{levelBad, "The cluster is closed, and users cannot log in.", why}
	}
	switch {
	case v.Shared() && !v.Healthy:
		return healthSummary{levelBad, "This server cannot reach the shared store.",
			"Users cannot log in here until it can. See the server log for the cause."}
	case v.Shared():
		return healthSummary{"", "The servers share a store.", "While the store is available, one server is enough."}
	case v.LeaderID == "":
		return healthSummary{
			levelBad, "The cluster has no leader.", "Users cannot log in until a majority of the servers is reachable.",
		}
	case v.Failures == 1:
		return healthSummary{v.healthSeverityLevel(), "The cluster keeps working if 1 more server fails.", ""}
	case v.Failures > 1:
		return healthSummary{
			v.healthSeverityLevel(), fmt.Sprintf("The cluster keeps working if %d more servers fail.", v.Failures), "",
		}
	case v.Voters() == 1:
		return healthSummary{v.healthSeverityLevel(), "This is the only server.", "Users cannot log in while it is down."}
	}
	return healthSummary{levelWarn, "If one more server fails, users cannot log in.", ""}
}

func (v clusterView) healthSeverityLevel() string {
	if !v.Healthy {
		return levelWarn
	}
	return ""
}

// notServingReason explains why a healthy cluster is not serving clients. It returns "" if the cluster is serving them.
func (v clusterView) notServingReason() string {
	switch v.Phase {
	case session.PhaseRestoring:
		return "A backup, or another cluster's sessions, are being restored into it. If the restore has stalled, repeat " +
			"the command."
	case session.PhaseClosed:
		return "Its sessions are being migrated to another cluster. To abort the migration: `hydrastore cluster open --socket PATH`"
	case session.PhaseMigrated:
		return "Its sessions were migrated to another cluster, which now serves them."
	}
	return ""
}

// memberHealth returns a server's health as display text, and its severity.
func memberHealth(m session.Member, status session.ClusterStatus) (text, level string) {
	here, shared := m.ID == status.NodeID, usesSharedStore(status)
	switch {
	case m.State != session.Alive:
		return "unreachable", levelBad
	case shared && !status.Healthy && here:
		return "cannot use the store", levelBad
	case shared && !status.Healthy: // only the store could report it
		return "unknown", levelWarn
	case m.Healthy:
		return "healthy", ""
	case !shared && status.LeaderID == "":
		return "waits for a leader", levelWarn
	}
	return "catching up", levelWarn
}

const roleLeader = "leader"

func (c *console) showCluster(ctx context.Context, req *adminRequest) (any, error) {
	status, err := c.service.ClusterStatus(ctx, req.Call)
	if err != nil {
		return nil, err
	}
	view := clusterView{ClusterStatus: status, Clock: displayTime{status.Time, status.Time}}
	for _, m := range status.Members {
		s := memberView{Member: m, Here: m.ID == status.NodeID}
		s.Name = cmp.Or(m.Name, m.ID)
		s.Condition, s.Level = memberHealth(m, status)
		if m.LastContact >= 0 && !s.Leads() {
			s.Contact = formatLastContact(m.LastContact)
		}
		if m.DiskFree != nil {
			s.Disk, s.Full = humanize.IBytes(*m.DiskFree), *m.DiskFree < lowDiskBytes
		}
		view.Servers = append(view.Servers, s)
		if !s.Alive() {
			view.Away = append(view.Away, s.Name)
		}
	}
	slices.SortStableFunc(view.Servers, func(a, b memberView) int {
		if a.Leads() && !b.Leads() {
			return -1
		}
		if b.Leads() && !a.Leads() {
			return 1
		}
		return cmp.Compare(a.Name, b.Name)
	})
	view.Topology = layoutTopologyDiagram(view.Servers, view.Shared())
	return view, nil
}

// formatLastContact formats short durations precisely, because a healthy follower responds ten times per second.
func formatLastContact(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	if d < time.Minute {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return formatDuration(d)
}
