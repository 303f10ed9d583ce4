//go:build integration

package applications_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table of docs/tested-applications.md")

// TestLibrariesPage checks that the documented table matches the tested properties.
func TestLibrariesPage(t *testing.T) {
	t.Parallel()
	const page, end = "../../docs/tested-applications.md", "<!-- end of libraries -->"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, begins := strings.Cut(string(text), "-update -->\n")
	_, after, ends := strings.Cut(rest, end)
	if !begins || !ends {
		t.Fatal("the page has no marker for the table")
	}
	want := before + "-update -->\n" + librariesTable() + end + after
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if string(text) != want {
		t.Errorf("the table is not what is tested. Run: go test -tags integration ./e2e/applications -run "+
			"TestLibrariesPage -update\n%s",
			librariesTable())
	}
}

func librariesTable() string {
	var b strings.Builder
	b.WriteString("| library | new id at login | stale write | old cookie | list | clear | users | what to set |\n| --- " +
		"| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, c := range clients() {
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s | %s | %s |\n", c.name, c.cell(loginRenewsID), c.staleWriteCell(),
			c.cell(oldCookieLogsIn), c.cell(sessionsAreListed), c.cell(allCanBeCleared), c.cell(usersAreKnown), c.settings())
	}
	return b.String()
}

func (c client) cell(p property) string {
	if _, broken := c.breaks[p]; broken {
		return "no"
	}
	return "yes"
}

func (c client) staleWriteCell() string {
	for _, p := range []property{staleWriteIsDropped, staleWriteSparesNextLogin} {
		if _, broken := c.breaks[p]; broken {
			return "**logs in again**"
		}
	}
	if _, broken := c.breaks[staleWriteAfterView]; broken {
		return "dropped, until [the old cookie is used again](#stale-writes-with-reused-ids)"
	}
	return "dropped"
}

// settings returns what the application needs in addition to its URL.
func (c client) settings() string {
	var all []string
	if c.sessionPattern != "" {
		all = append(all, fmt.Sprintf("`app add --session-pattern '%s'`", c.sessionPattern))
	}
	if c.userField != "" {
		all = append(all, fmt.Sprintf("`app add --user-field %s`", c.userField))
	}
	if c.advice != "" {
		all = append(all, c.advice)
	}
	return cmp.Or(strings.Join(all, "; "), "nothing")
}
