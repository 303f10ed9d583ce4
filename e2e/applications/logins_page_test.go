//go:build integration

package applications_test

import (
	"cmp"
	"os"
	"strings"
	"testing"
)

const loginsPage = "../../docs/tested-applications.md"

// TestLoginsPage_ListsEveryApplication fails when an application was added, removed or upgraded without a new run.
func TestLoginsPage_ListsEveryApplication(t *testing.T) {
	t.Parallel()
	_, table, _ := readLoginsPage(t)
	for _, s := range loginStacks() {
		if s.rowIn(table) == "" {
			t.Errorf("no row for %s: run scripts/test-applications %s", s.name, s.id)
		}
	}
	if got, want := strings.Count(table, "\n"), len(loginStacks()); got != want {
		t.Errorf("got %d rows, want %d", got, want)
	}
}

// readLoginsPage splits the page around the rows of its first table.
func readLoginsPage(t *testing.T) (before, table, after string) {
	t.Helper()
	const start, end = "---: |\n", "\n<!-- end of applications -->"
	text, err := os.ReadFile(loginsPage)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), start)
	table, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatal("the page has no table")
	}
	return before + start, table, end + after
}

// writeLoginRows takes one row for each of loginStacks. An application that did not run ("") keeps its row.
func writeLoginRows(t *testing.T, rows []string) {
	t.Helper()
	before, table, after := readLoginsPage(t)
	for i, s := range loginStacks() {
		rows[i] = cmp.Or(rows[i], s.rowIn(table))
	}
	if err := os.WriteFile(loginsPage, []byte(before+strings.Join(rows, "")+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (s loginStack) rowIn(table string) string {
	for row := range strings.Lines(table) {
		if strings.HasPrefix(row, "| "+s.name+" |") {
			return row
		}
	}
	return ""
}
