package fsm_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// Between the scan and its confirmation, the login 4 evicts the session 1.
func TestConfirmPage_DescribesOneMoment(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		newest bool
		limit  int
		want   string
	}{
		{false, 5, "[2 3 4] done"}, {true, 5, "[4 3 2] done"}, {false, 2, "[2] after 2"}, {true, 2, "[4 3] after 3"},
	} {
		for _, filter := range []session.Filter{{}, {User: "ann"}, {UserPrefix: "a"}} {
			l := newLog(t, fsm.Options{})
			policy := timers("default", 60_000, 0, 0)
			policy.MaxSessionsPerUser, policy.OnLimit = ptr(uint32(3)), oldest
			l.must(putPolicy(policy))
			logInAll(l, "ann", 1, 3)
			scan := fsm.PageScan{
				Filter: filter, Newest: test.newest, MaxSeq: l.m.LastSessionSeq(), Limit: test.limit,
				Keep: func(fsm.SessionRecord) bool { return true },
			}
			list := l.m.ListSessions
			if test.newest {
				list = l.m.NewestSessions
			}
			var found fsm.SessionPage
			found.Items, found.NextSeq, found.Done = list(filter, 0, scan.MaxSeq, test.limit, fsm.MaxScan)
			logInAll(l, "ann", 4, 4)
			page := l.m.ConfirmPage(scan, found)
			var seqs []uint64
			for _, r := range page.Items {
				seqs = append(seqs, r.Seq)
			}
			got := fmt.Sprint(seqs, " after ", page.NextSeq)
			if page.Done {
				got = fmt.Sprint(seqs, " done")
			}
			if got != test.want {
				t.Errorf("%+v, %+v: got %s", test, filter, got)
			}
		}
	}
}
