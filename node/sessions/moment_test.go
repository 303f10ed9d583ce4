package sessions_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// readDuringWrites calls read repeatedly while another goroutine calls write 2,000 times.
func readDuringWrites(t *testing.T, write func(n int) error, read func() error) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		defer stop()
		for n := 0; n < 2000 && ctx.Err() == nil; n++ {
			if err := write(n); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for ctx.Err() == nil {
		if err := read(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestListSessions_ConcurrentEvictionLeavesNoGap(t *testing.T) {
	t.Parallel()
	const limit = 5
	m, ctx, operator := nodetest.New(t, nodetest.Options{}), t.Context(), contract.Call{Operator: true}
	change := session.LimitsChange{MaxSessionsPerUser: new(limit), OnLimit: new(session.OnLimitOldest)}
	if _, err := m.PatchPolicy(ctx, operator, "default", session.PolicyChange{LimitsChange: change}); err != nil {
		t.Fatal(err)
	}
	logIn := func(int) error {
		_, err := m.Login(ctx, operator, session.Login{User: "ada", Trusted: true})
		return err
	}
	for n := range limit {
		if err := logIn(n); err != nil {
			t.Fatal(err)
		}
	}
	newest := false
	readDuringWrites(t, logIn, func() error {
		newest = !newest
		list, err := m.ListSessions(ctx, operator, session.Filter{User: "ada"}, session.PageRequest{Newest: newest})
		if err == nil && len(list.Items) != limit {
			return fmt.Errorf("got %d sessions, want %d; newest first: %v", len(list.Items), limit, newest)
		}
		return err
	})
}

// The version of attributes is the index of the entry that wrote them.
func TestCheck_ConcurrentWriteIsCoveredByIndex(t *testing.T) {
	t.Parallel()
	m, ctx := nodetest.New(t, nodetest.Options{}), t.Context()
	own := contract.Call{Key: m.AddUser(t, "robot", "a long enough password", session.RoleService)}
	readDuringWrites(t, func(n int) error {
		_, err := m.PatchAttributes(ctx, own, session.AttributePatch{"n": json.RawMessage(strconv.Itoa(n))}, nil)
		return err
	}, func() error {
		got, err := m.Check(ctx, own)
		_, text, _ := strings.Cut(string(got.Index), ":")
		if index, _ := strconv.ParseUint(text, 10, 64); err == nil && index < got.AttributesVersion {
			return fmt.Errorf("got the data of entry %d with the index %d", got.AttributesVersion, index)
		}
		return err
	})
}
