package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Work decides which transactions of a log entry take effect. With other costs, a node would replay a release's log
// differently, and lose acknowledged writes.
func TestCompatibility_Work(t *testing.T) {
	t.Parallel()
	const file = "work.txt"
	testutil.ForEachRelease(t, *writeRelease, func(t *testing.T, dir string) {
		var templates []string
		for _, c := range worstCases(t) {
			if !c.oneCommand {
				templates = append(templates, c.line)
			}
		}
		testutil.WriteFile(t, []byte(strings.Join(workLines(t, templates), "\n")+"\n"), dir, file)
	}, func(t *testing.T, dir string) {
		saved := strings.Split(strings.TrimSuffix(string(testutil.ReadFile(t, dir, file)), "\n"), "\n")
		templates := make([]string, len(saved))
		for i, line := range saved {
			_, templates[i], _ = strings.Cut(line, " ")
		}
		for i, got := range workLines(t, templates) {
			if got != saved[i] {
				t.Errorf("got the work %q, but the release has %q; see docs/compatibility.md", got, saved[i])
			}
		}
	})
}

// workLines applies each template of a worst case twice in one transaction, and prefixes it with the units of work.
func workLines(t *testing.T, templates []string) (lines []string) {
	f := newWorstCaseFixture(t, 1000, 100_000)
	for _, template := range templates {
		c := worstCase{line: template}
		f.reset(c)
		lines = append(lines, fmt.Sprintf("%d %s", f.apply(f.transaction(c, 2), 0).work, template))
	}
	return lines
}
