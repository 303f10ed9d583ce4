package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
)

// simulatedRound is half a second of a cluster. The followers are named f1, f2 and so on.
type simulatedRound struct {
	entries     uint64 // applied by the leader
	waiting     bool
	backlog     uint64 // entries that the leader has not applied
	leaderMS    int64  // busy time
	followersMS []int64
	lag         uint64 // of the followers
	yielded     bool   // of the followers
}

// simulate repeats rounds, and returns the first successor and the number of the round that chose it.
func simulate(rounds ...simulatedRound) (successor string, round int) {
	var tracker progressTracker
	var leaderUS int64
	applied, followersUS := uint64(1000), map[string]int64{}
	for round := range 100 {
		r := rounds[round%len(rounds)]
		applied += r.entries
		leaderUS += 1000 * r.leaderMS
		s := progressSample{
			at: time.UnixMilli(int64(500 * round)), waiting: r.waiting, voters: len(r.followersMS) + 1,
			leader: &clusterpb.Stats{Term: 2, AppliedIndex: applied, LastIndex: applied + r.backlog, BusyUs: leaderUS},
			others: map[string]*clusterpb.Stats{},
		}
		for i, ms := range r.followersMS {
			id := fmt.Sprint("f", i+1)
			followersUS[id] += 1000 * ms
			s.others[id] = &clusterpb.Stats{
				Term: 2, AppliedIndex: applied - r.lag, LastIndex: applied + uint64(i), BusyUs: followersUS[id],
				Yielded: r.yielded,
			}
		}
		if successor := tracker.observe(s); successor != "" {
			return successor, round
		}
	}
	return "", 0
}

func TestProgressTracker_YieldsOnlyToMuchFasterQuorum(t *testing.T) {
	t.Parallel()
	type rounds = []simulatedRound
	type ms = []int64
	idle := simulatedRound{followersMS: ms{0, 0}}
	healthy := simulatedRound{entries: 100, leaderMS: 100, followersMS: ms{100, 100}}
	slow := simulatedRound{entries: 2, leaderMS: 400, followersMS: ms{5, 5}}
	for name, c := range map[string]struct {
		rounds rounds
		want   string
		round  int
	}{
		"idle":                    {rounds: rounds{idle}},
		"healthy":                 {rounds: rounds{healthy}},
		"slow":                    {rounds{slow}, "f2", 4},
		"slow with few writes":    {rounds{idle, slow}, "f2", 7},
		"slow now and then":       {rounds: rounds{healthy, slow, slow, slow}},
		"slower, but harmless":    {rounds: rounds{{entries: 50, leaderMS: 500, followersMS: ms{20, 20}}}},
		"all overloaded":          {rounds: rounds{{entries: 2, waiting: true, leaderMS: 500, followersMS: ms{200, 130}}}},
		"all in one long entry":   {rounds: rounds{{waiting: true, leaderMS: 500, followersMS: ms{500, 500}}}},
		"waits for slow disks":    {rounds: rounds{{waiting: true, followersMS: ms{500, 500}}}},
		"stuck in apply":          {rounds{{waiting: true, leaderMS: 500, followersMS: ms{0, 0}}}, "f2", 4},
		"stuck anywhere else":     {rounds{{waiting: true, followersMS: ms{0, 0}}}, "f2", 4},
		"replays a backlog":       {rounds{{entries: 500, backlog: 9000, leaderMS: 500, followersMS: ms{0, 0}}}, "f2", 4},
		"one follower is faster":  {rounds{{entries: 2, leaderMS: 400, followersMS: ms{5, 400}}}, "f1", 4},
		"no quorum is faster":     {rounds: rounds{{entries: 2, leaderMS: 400, followersMS: ms{5, 400, 400, 400}}}},
		"followers idle, behind":  {rounds: rounds{{entries: 2, leaderMS: 400, followersMS: ms{0, 0}, lag: 10}}},
		"slow, all have yielded":  {rounds: rounds{{entries: 2, leaderMS: 400, followersMS: ms{5, 5}, yielded: true}}},
		"stuck, all have yielded": {rounds{{waiting: true, followersMS: ms{0, 0}, yielded: true}}, "f2", 4},
		"alone":                   {rounds: rounds{{waiting: true}}},
	} {
		if got, round := simulate(c.rounds...); got != c.want || round != c.round {
			t.Errorf("%s: successor %q in round %d, want %q in round %d", name, got, round, c.want, c.round)
		}
	}
}

func TestProgressSample_UnreachableLeaderYieldsOnlyToQuorum(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		second *clusterpb.Stats
		want   string
	}{
		"connected":    {&clusterpb.Stats{Term: 2}, ""},
		"earlier term": {&clusterpb.Stats{Term: 1, LeaderUnreachable: true}, ""},
		"longer log":   {&clusterpb.Stats{Term: 2, LeaderUnreachable: true, LastIndex: 9}, "f2"},
		"draining":     {&clusterpb.Stats{Term: 2, LeaderUnreachable: true, LastIndex: 9, Draining: true}, "f1"},
	} {
		s := progressSample{leader: &clusterpb.Stats{Term: 2}, voters: 3, others: map[string]*clusterpb.Stats{
			"f1": {Term: 2, LeaderUnreachable: true, LastIndex: 8}, "f2": c.second,
		}}
		if got := s.successorOfUnreachableLeader(); got != c.want {
			t.Errorf("%s: got successor %q, want %q", name, got, c.want)
		}
	}
}
