package redis

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// commandStats counts the commands of an application at this node, for INFO commandstats. The zero value is ready, and
// it is safe for concurrent use.
type commandStats struct {
	byCommand sync.Map // *commandSpec → *commandCounters
}

// commandCounters have the meanings of Redis: calls includes the failed ones, but not those that were rejected before
// they ran.
type commandCounters struct{ calls, nanoseconds, rejected, failed atomic.Int64 }

func (s *commandStats) count(r request, failed bool) {
	found, ok := s.byCommand.Load(r.command)
	if !ok {
		found, _ = s.byCommand.LoadOrStore(r.command, new(commandCounters))
	}
	counters := found.(*commandCounters)
	if r.rejected {
		counters.rejected.Add(1)
		return
	}
	counters.calls.Add(1)
	counters.nanoseconds.Add(r.took.Nanoseconds())
	if failed {
		counters.failed.Add(1)
	}
}

// infoFields returns the fields of an infoSection, ordered by name.
func (s *commandStats) infoFields() (fields []any) {
	var lines [][2]string
	for command, found := range s.byCommand.Range {
		counters := found.(*commandCounters)
		calls, micros := counters.calls.Load(), counters.nanoseconds.Load()/1000
		lines = append(lines, [2]string{
			"cmdstat_" + command.(*commandSpec).name,
			fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
				calls, micros, float64(micros)/float64(max(calls, 1)), counters.rejected.Load(), counters.failed.Load()),
		})
	}
	slices.SortFunc(lines, func(a, b [2]string) int { return cmp.Compare(a[0], b[0]) })
	for _, line := range lines {
		fields = append(fields, line[0], line[1])
	}
	return fields
}
