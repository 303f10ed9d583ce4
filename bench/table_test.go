package main

import (
	"math"
	"strings"
	"testing"
)

// turnsOf returns turns that differ only in CPU time.
func turnsOf(cpu ...float64) []stats {
	turns := make([]stats, len(cpu))
	for i := range cpu {
		turns[i].CPU = cpu[i]
	}
	return turns
}

// A round on a busy machine raises both costs and leaves the ratio unchanged.
func TestRatio_IsPerRound(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		turns, base []stats
		want        float64
	}{
		"twice as much, one busy round": {turnsOf(20, 180, 20, 22), turnsOf(10, 90, 10, 11), 2},
		"one bad turn of four":          {turnsOf(20, 20, 500, 20), turnsOf(20, 20, 20, 20), 1},
		"twice and half":                {turnsOf(20, 10), turnsOf(10, 20), 1},
	} {
		if got := ratio(c.turns, c.base); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTypical_AveragesEachFieldSeparately(t *testing.T) {
	t.Parallel()
	got := typical([]stats{
		{Rate: 1, P50: 30, P99: 5, CPU: 8},
		{Rate: 2, P50: 10, P99: 5, CPU: 900},
		{Rate: 4, P50: 20, P99: 6, CPU: 10},
		{Rate: 99, P50: 20, P99: 7, CPU: 1},
	})
	if want := (stats{Rate: 3, P50: 20, P99: 5.5, CPU: 9}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := interquartileMean([]float64{7}); got != 7 {
		t.Errorf("of one turn: got %v, want 7", got)
	}
}

func TestRows_FirstTargetIsBaseline(t *testing.T) {
	t.Parallel()
	ours, theirs := &target{name: "hydrastore"}, &target{name: "etcd"}
	g := group{
		{work: workloads()[0], clients: 64, peer: ours, turns: turnsOf(100)},
		{work: workloads()[0], clients: 64, peer: theirs, turns: turnsOf(250)},
	}
	var text strings.Builder
	printTable(&text, rows([]group{g}))
	lines := strings.Split(strings.TrimSpace(text.String()), "\n")
	if len(lines) != 4 || !strings.HasSuffix(lines[2], "100 |  1.00 |") || !strings.HasSuffix(lines[3], "250 |  2.50 |") {
		t.Errorf("got\n%s", text.String())
	}
	for _, line := range lines[1:] {
		if len(line) != len(lines[1]) {
			t.Errorf("the lines are not of one width:\n%s", text.String())
		}
	}
}
