package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// Covers few and many sessions, paging, and a restore that reassigns user slots.
func TestSearch_MatchesFullList(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for n := range 5000 {
		l.must(create(trustedLogin(n, fmt.Sprintf("%c-%04d", "abc"[n%3%(1+n/2500)], n/4))))
	}
	for n := 0; n < 5000; n += 7 {
		l.must(revokeKey(n))
	}
	snapshot := snapshotOf(t, l.m)
	for _, prefix := range []string{"a", "a-", "b", "b-08", "b-0800", "c", "", "a-0000x"} {
		f := session.Filter{UserPrefix: prefix}
		for _, limit := range []int{200, 1000} {
			for i := range 4 {
				restore, newest := i&1 != 0, i&2 != 0
				want, _ := collect(l.m.ListSessions, f, limit, nil)
				if newest {
					slices.Reverse(want)
				}
				replace := func() {
					if restore {
						if err := l.m.Restore(bytes.NewReader(snapshot)); err != nil {
							t.Fatal(err)
						}
					}
				}
				got, calls := collect(l.m.UserPrefixLister(prefix, newest), f, limit, replace)
				if fmt.Sprint(got) != fmt.Sprint(want) || calls > 3000 {
					t.Fatalf("%q, newest first %v, %d a page: %d sessions in %d calls, want %d",
						prefix, newest, limit, len(got), calls, len(want))
				}
			}
		}
	}
}

func TestSearch_VisitsOnlySessionsOfFewMatchingUsers(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for n := range 9000 { // more than one call scans
		l.must(create(trustedLogin(n, fmt.Sprintf("user-%04d", n))))
	}
	f := session.Filter{UserPrefix: "user-89"}
	list := l.m.UserPrefixLister(f.UserPrefix, false)
	for n := 8900; n < 8990; n++ { // releases whole chunks of the users that the search has found
		l.must(revokeKey(n))
	}
	if got, calls := collect(list, f, 100, nil); len(got) != 10 || calls != 1 {
		t.Errorf("got %d sessions in %d calls, want 10 in 1", len(got), calls)
	}
}

type listFunc = func(f session.Filter, after, last uint64, limit, budget int) ([]fsm.SessionRecord, uint64, bool)

// collect goes through a list, and calls between after the first page.
func collect(list listFunc, f session.Filter, limit int, between func()) (seqs []uint64, calls int) {
	for after, done := uint64(0), false; !done; calls++ {
		var part []fsm.SessionRecord
		part, after, done = list(f, after, 0, limit, fsm.MaxScan)
		for _, r := range part {
			seqs = append(seqs, r.Seq)
		}
		if calls == 0 && between != nil {
			between()
		}
	}
	return seqs, calls
}
