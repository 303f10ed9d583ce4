package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// setExpiring writes keys with a TTL of 10 ms in one entry.
func (a *shop) setExpiring(prefix string, keys int) {
	a.t.Helper()
	var ops []*fsmpb.Operation
	for i := range keys {
		ops = append(ops, operation("psetex", fmt.Sprint(prefix, a.ids, "-", i), "10", "v"))
	}
	if out := a.exec(ops...); out.Err != nil {
		a.t.Fatal(out.Err)
	}
}

func (a *shop) storedUsage() session.ApplicationUsage {
	all := a.m.Applications()
	return all[slices.IndexFunc(all, func(app session.Application) bool { return app.Name == a.name })].Usage
}

func TestRemoval_KeepsUpWithWrites(t *testing.T) {
	t.Parallel()
	const keysPerEntry = 4 * fsm.DefaultRemovalsPerEntry
	for _, prefix := range []string{"sess:", "cache:"} {
		a := newShop(t, fsm.Options{})
		for range 5 {
			a.clock += 1000
			a.setExpiring(prefix, keysPerEntry)
		}
		if got := a.storedUsage().Databases[0].Keys; got != keysPerEntry {
			t.Errorf("%s: %d keys are stored, want the %d live ones", prefix, got, keysPerEntry)
		}
	}
}

func TestRemoval_PlainKeysDoNotWaitForSessions(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.setExpiring("sess:", 1000)
	a.setExpiring("cache:", 10)
	a.clock += 1000
	a.done(operation("del", "missing"))
	if u := a.storedUsage(); u.PlainKeys != 0 || u.Databases[0].Keys != 1010-fsm.DefaultRemovalsPerEntry {
		t.Errorf("got %d plain keys of %d, want none and one entry's removals", u.PlainKeys, u.Databases[0].Keys)
	}
}

func TestQuota_ReclaimsExpiredKeysBehindAnotherBacklog(t *testing.T) {
	t.Parallel()
	for _, eviction := range []string{"", string(session.EvictNothing), string(session.EvictVolatileTTL)} {
		other := newShop(t, fsm.Options{RemovalsPerEntry: 1})
		put := application("blog", 1)
		put.Settings.MaxMemoryBytes, put.Settings.Eviction = contract.MinQuotaBytes, eviction
		other.must(putApplication(put))
		other.setExpiring("cache:", 1000)
		blog := &shop{log: other.log, name: "blog", key: 1, ids: 1000}
		for i := range 20 {
			blog.clock += 1000
			blog.done(operation("psetex", fmt.Sprint("page:", i), "10", strings.Repeat("x", contract.MinQuotaBytes/8)))
		}
		if got := blog.storedUsage().Incidents; len(got) > 0 {
			t.Errorf("eviction %q: expired keys count as %+v", eviction, got)
		}
	}
}
