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

// clusterView is how the servers are.
type clusterView struct {
	session.ClusterStatus
	Servers []server // the leader first
	Picture picture
	Clock   moment
	Away    []string // names of the servers that do not answer
}

// server is a member in words.
type server struct {
	session.Member
	Condition string // how it is
	Level     string // levelWarn or levelBad; "" = all is well
	Contact   string // how long ago it answered; "" = unknown, or the leader's own
	Disk      string // what is free on its disk; "" = unknown
	Full      bool   // its disk is nearly so
	Here      bool   // it shows the page
}

// Levels, as the style has colors for them.
const (
	levelWarn = "warn"
	levelBad  = "bad"
)

// diskAlarm is how little free space is shown as a warning: a log and two snapshots of a small cluster.
const diskAlarm = 1 << 30

// Alive reports whether the server answers.
func (s server) Alive() bool { return s.State == session.Alive }

// Leads reports whether the others follow the server.
func (s server) Leads() bool { return s.Role == roleLeader }

// Voters is how many servers a majority is counted of.
func (v clusterView) Voters() (n int) {
	for _, s := range v.Servers {
		if s.Role != session.NonVoter {
			n++
		}
	}
	return n
}

// Shared reports whether the servers share a store, so that none leads.
func (v clusterView) Shared() bool { return sharesStore(v.ClusterStatus) }

func sharesStore(status session.ClusterStatus) bool {
	return slices.ContainsFunc(status.Members, func(m session.Member) bool { return m.Role == session.Peer })
}

// verdict is what matters first: whether people can log in, and what may still fail.
type verdict struct{ Level, Text, More string }

// Verdict judges the cluster.
func (v clusterView) Verdict() verdict {
	if why := v.closed(); why != "" {
		return verdict{levelBad, "The cluster is closed, and nobody can log in.", why}
	}
	switch {
	case v.Shared() && !v.Healthy:
		return verdict{levelBad, "The store that the servers share does not serve this one.",
			"Nobody can log in here until it does. The server's log says why."}
	case v.Shared():
		return verdict{"", "The servers share a store.", "While that serves, one server is enough."}
	case v.LeaderID == "":
		return verdict{levelBad, "No server leads.", "Nobody can log in until a majority of the servers answers."}
	case v.Failures == 1:
		return verdict{v.level(), "The cluster keeps working if 1 more server fails.", ""}
	case v.Failures > 1:
		return verdict{v.level(), fmt.Sprintf("The cluster keeps working if %d more servers fail.", v.Failures), ""}
	case v.Voters() == 1:
		return verdict{v.level(), "This is the only server.", "Nobody can log in while it is down."}
	}
	return verdict{levelWarn, "If one more server fails, nobody can log in.", ""}
}

func (v clusterView) level() string {
	if !v.Healthy {
		return levelWarn
	}
	return ""
}

// closed says why the cluster serves nobody although its servers are well; "" = it is open.
func (v clusterView) closed() string {
	switch v.Phase {
	case session.MoveFilling:
		return "A backup, or another cluster's sessions, are being brought into it. If that does not go on, repeat the " +
			"command."
	case session.MoveClosed:
		return "Its sessions are being moved to another cluster. To give that up: `hydrastore cluster open --socket PATH`"
	case session.MoveMoved:
		return "Its sessions were moved to another cluster, which serves them."
	}
	return ""
}

// conditionOf says how a server is, and how bad that is.
func conditionOf(m session.Member, status session.ClusterStatus) (text, level string) {
	here, shared := m.ID == status.NodeID, sharesStore(status)
	switch {
	case m.State != session.Alive:
		return "does not answer", levelBad
	case shared && !status.Healthy && here:
		return "cannot use the store", levelBad
	case shared && !status.Healthy: // the store would say so
		return "unknown", levelWarn
	case m.Healthy:
		return "healthy", ""
	case !shared && status.LeaderID == "":
		return "waits for a leader", levelWarn
	}
	return "catching up", levelWarn
}

const roleLeader = "leader"

func (c *console) showCluster(ctx context.Context, v *visit) (any, error) {
	status, err := c.service.ClusterStatus(ctx, v.Call)
	if err != nil {
		return nil, err
	}
	shown := clusterView{ClusterStatus: status, Clock: moment{status.Time, status.Time}}
	for _, m := range status.Members {
		s := server{Member: m, Here: m.ID == status.NodeID}
		s.Name = cmp.Or(m.Name, m.ID)
		s.Condition, s.Level = conditionOf(m, status)
		if m.LastContact >= 0 && !s.Leads() {
			s.Contact = contactText(m.LastContact)
		}
		if m.DiskFree != nil {
			s.Disk, s.Full = humanize.IBytes(*m.DiskFree), *m.DiskFree < diskAlarm
		}
		shown.Servers = append(shown.Servers, s)
		if !s.Alive() {
			shown.Away = append(shown.Away, s.Name)
		}
	}
	slices.SortStableFunc(shown.Servers, func(a, b server) int {
		if a.Leads() != b.Leads() {
			return map[bool]int{true: -1, false: 1}[a.Leads()]
		}
		return cmp.Compare(a.Name, b.Name)
	})
	shown.Picture = draw(shown.Servers, shown.Shared())
	return shown, nil
}

// contactText tells short times as they are: a follower that is well answers ten times a second.
func contactText(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	if d < time.Minute {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return spanText(d)
}
