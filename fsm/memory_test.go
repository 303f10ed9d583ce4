package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func reportMemory(bytes int64, departed string) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: bytes, Departed: departed},
	}}
}

func TestReportMemory_KeepsTheSmallestNode(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.wantCode(reportMemory(-1, ""), session.CodeInvalid)
	for _, step := range []struct {
		node, departed string
		mib, budgetMiB int64
	}{
		{"a", "", 1024, 256}, {"b", "", 4096, 256}, {"c", "", 256, 16}, {"c", "", 700, 148},
		{"b", "a", 4096, 148}, {"b", "c", 4096, 1280},
	} {
		l.origin = step.node
		l.must(reportMemory(step.mib<<20, step.departed))
		l.reinstall()
		if got := l.m.MinMemoryNode().BudgetBytes(); got != step.budgetMiB<<20 {
			t.Errorf("%+v: got a budget of %d bytes", step, got)
		}
	}
}

// A replica that counted other bytes after a restore would reject other commands.
func TestMemoryBytes_SurviveSnapshots(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(3, 20)) {
		l, h := newLog(t, fsm.Options{}), newHistory(seed)
		for range 20 {
			for range 50 {
				l.clock += h.advance()
				noteVersions(h, l.apply(h.entry()...))
			}
			want := l.m.MemoryBytes()
			l.reinstall()
			if l.m.MemoryBytes() != want {
				t.Fatalf("seed %d, entry %d: got %d bytes after a restore, want %d", seed, l.index, l.m.MemoryBytes(), want)
			}
		}
	}
}
