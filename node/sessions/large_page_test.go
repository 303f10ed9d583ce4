package sessions_test

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestLargePages_AreEncodedInTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		service := contract.Call{Key: s.AddUser(t, "portal", "a long enough password", session.RoleService)}
		// list logs a new user in as often as asked, lists its sessions and leaves the response unwritten.
		users := 0
		list := func(sessions int, want session.Code) *contract.RequestSlot {
			t.Helper()
			users++
			var user session.IssuedSession
			var err error
			for range sessions {
				user, err = s.Login(t.Context(), service, session.Login{User: fmt.Sprint("user", users), Trusted: true})
				if err != nil {
					t.Fatal(err)
				}
			}
			ctx, slot := contract.WithRequestSlot(t.Context(), "GET")
			filter := session.Filter{User: fmt.Sprint("user", users)}
			_, err = s.ListSessions(ctx, contract.Call{Key: user.Key}, filter, session.PageRequest{Limit: 100})
			if session.CodeOf(err) != want {
				t.Errorf("a list of %d sessions: got %v, want %q", sessions, err, want)
			}
			return slot
		}
		var last *contract.RequestSlot
		for range (max(1, runtime.GOMAXPROCS(0)/2) + 1) / 2 { // the service gets half of the node's slots
			last = list(100, "")
		}
		list(100, session.CodeOverloaded)
		list(10, "")
		last.EndEncoding()
		list(100, "")
	})
}

func TestLongScans_NeedSlotOfLargePage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		admin := contract.Call{Key: s.AddUser(t, "root", "a long enough password", session.RoleAdmin)}
		s.Populate(t, 2*fsm.MaxScan)
		list := func(f session.Filter, want session.Code) *contract.RequestSlot {
			t.Helper()
			ctx, slot := contract.WithRequestSlot(t.Context(), "GET")
			got, err := s.ListSessions(ctx, admin, f, session.PageRequest{Limit: 10})
			if session.CodeOf(err) != want || got.NextCursor != "" {
				t.Errorf("%+v: got the cursor %q and %v, want the last page or %q", f, got.NextCursor, err, want)
			}
			return slot
		}
		matchesNone := session.Filter{IdleLongerThan: time.Hour}
		var last *contract.RequestSlot
		for range (max(1, runtime.GOMAXPROCS(0)/2) + 1) / 2 { // one caller gets half of the node's slots
			last = list(matchesNone, "")
		}
		list(matchesNone, session.CodeOverloaded)
		list(session.Filter{User: "root"}, "")
		last.EndEncoding()
		list(matchesNone, "")
	})
}

// The test does not run in parallel, because it counts the allocations of the process.
func TestLargePages_CopyNoSessionBeforeTheirSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sessions, attributes = 16, 64
		s := nodetest.New(t, nodetest.Options{})
		service := contract.Call{Key: s.AddUser(t, "portal", "a long enough password", session.RoleService)}
		login := session.Login{User: "ada", Trusted: true, Attributes: session.Attributes{}}
		for i := range attributes {
			login.Attributes[fmt.Sprint("a", i)] = json.RawMessage(strconv.Quote(strings.Repeat("x", 200)))
		}
		var ada contract.Call
		for range sessions {
			issued, err := s.Login(t.Context(), service, login)
			if err != nil {
				t.Fatal(err)
			}
			ada.Key = issued.Key
		}
		lists := 0
		list := func(want session.Code) {
			lists++
			ctx, _ := contract.WithRequestSlot(t.Context(), fmt.Sprint(lists)) // each kind has its own request slots
			_, err := s.ListSessions(ctx, ada, session.Filter{User: "ada"}, session.PageRequest{Limit: sessions})
			if session.CodeOf(err) != want {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		for range (max(1, runtime.GOMAXPROCS(0)/2) + 1) / 2 {
			list("")
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		list(session.CodeOverloaded)
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > 150_000 {
			t.Errorf("a rejected list allocated %d bytes, want less than the 200 kB of its attributes", got)
		}
	})
}
