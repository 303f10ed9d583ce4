package socketbudget_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

type conn struct {
	owner   string
	group   string
	bytes   int64
	evicted bool
}

func (c *conn) BufferedBytes() int64 { return c.bytes }
func (c *conn) Evict()               { c.evicted = true }

func (c *conn) Owner() socketbudget.Owner { return socketbudget.Owner{Name: c.owner, Group: c.group} }

func TestEnforce_GroupDividesOneShare(t *testing.T) {
	t.Parallel()
	budget := socketbudget.New(func() int64 { return 100 }, slog.New(slog.DiscardHandler))
	conns := map[*conn]bool{ // whether it is evicted
		{owner: "shop", bytes: 50}:                false,
		{owner: "a", group: "keyless", bytes: 5}:  false,
		{owner: "b", group: "keyless", bytes: 30}: false,
		{owner: "c", group: "keyless", bytes: 15}: false,
		{owner: "c", group: "keyless", bytes: 20}: true,
	}
	for c := range conns {
		budget.Add(c)
	}
	budget.Enforce()
	for c, want := range conns {
		if c.evicted != want {
			t.Errorf("got %+v, want evicted: %t", *c, want)
		}
	}
}

func TestEnforce_EvictsLargestConnectionsOfLargestOwner(t *testing.T) {
	t.Parallel()
	for maxBytes, want := range map[int64][]int64{
		155: nil,
		154: {40},
		115: {40},
		114: {40, 30},
		84:  {50, 40, 30},
		0:   {50, 40, 30, 20, 10, 5},
	} {
		conns := []*conn{
			{owner: "shop", bytes: 50}, {owner: "shop", bytes: 5}, {owner: "shop"},
			{owner: "flood", bytes: 40}, {owner: "flood", bytes: 30}, {owner: "flood", bytes: 20}, {owner: "flood", bytes: 10},
		}
		var log bytes.Buffer
		budget := socketbudget.New(func() int64 { return maxBytes }, slog.New(slog.NewTextHandler(&log, nil)))
		for _, c := range conns {
			budget.Add(c)
		}
		budget.Enforce()

		var got []int64
		for _, c := range conns {
			if c.evicted {
				got = append(got, c.bytes)
			}
		}
		slices.Sort(got)
		slices.Reverse(got)
		if !slices.Equal(got, want) || budget.Evicted() != uint64(len(want)) {
			t.Errorf("limit %d: evicted %v and counted %d, want %v", maxBytes, got, budget.Evicted(), want)
		}
		if named := strings.Contains(log.String(), "client=flood client_bytes=100"); named != (len(want) > 0) {
			t.Errorf("limit %d: the log has %q", maxBytes, &log)
		}
	}
}

func TestRun_EnforcesUntilCanceled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const belowAnyTotal = -1
		budget := socketbudget.New(func() int64 { return belowAnyTotal }, slog.New(slog.DiscardHandler))
		c := &conn{bytes: 1}
		budget.Add(c)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		defer cancel()
		budget.Run(ctx)
		if !c.evicted {
			t.Error("the connection was not evicted")
		}
	})
}

func TestRun_GrowthEndsPause(t *testing.T) {
	t.Parallel()
	const maxBytes, idleConns = 100_000, 10_000 // which cause a pause of 200 ms
	for name, test := range map[string]struct {
		growth      int64
		wantEvicted bool
	}{
		"a quarter of the limit": {maxBytes / 4, false},
		"more":                   {maxBytes/4 + 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				budget := socketbudget.New(func() int64 { return maxBytes }, slog.New(slog.DiscardHandler))
				for range idleConns {
					budget.Add(&conn{})
				}
				c, began := &conn{bytes: maxBytes}, time.Now()
				budget.Add(c)
				budget.SetMachineBytes(func() int64 {
					if time.Since(began) > 30*time.Millisecond { // after the first measurement
						c.bytes = maxBytes + test.growth
					}
					return c.bytes + 1
				})
				ctx, cancel := context.WithTimeout(t.Context(), 110*time.Millisecond)
				defer cancel()
				budget.Run(ctx)
				if c.evicted != test.wantEvicted {
					t.Errorf("evicted during the pause: got %t, want %t", c.evicted, test.wantEvicted)
				}
			})
		})
	}
}
