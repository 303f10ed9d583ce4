package cli_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/policyfield"
)

// command matches a command in inline code. e2e/docs runs the code blocks.
var command = regexp.MustCompile("`hydrastore ([a-z][^`]+)`")

// Every command and flag that the documentation mentions inline must exist.
func TestDocs_CommandsExist(t *testing.T) {
	t.Parallel()
	// Replace placeholders and strip shell syntax.
	plain := strings.NewReplacer(" N", " 1", "…", "VALUE", "[", "", "]", "", `"`, "", "> FILE", "")
	found := map[string]bool{}
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/protocols/*.md"} {
		pages, err := filepath.Glob(filepath.Join("../../..", pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range command.FindAllStringSubmatch(string(text), -1) {
				found[m[1]] = true
				if output := checkCommandLine(t, strings.Fields(plain.Replace(m[1]))); output != "" {
					t.Errorf("%s: hydrastore %s: %s", filepath.Base(page), m[1], output)
				}
			}
		}
	}
	if len(found) < 50 {
		t.Errorf("the pages name %d commands, which are too few to be all", len(found))
	}
}

// checkCommandLine runs a command with --help and returns the error in its name or flags, or "".
func checkCommandLine(t *testing.T, args []string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // in case the last flag consumes --help as its value
	var help, errs bytes.Buffer
	program := cli.Program{Args: append(args, "--help"), Stdin: strings.NewReader(""), Stdout: &help, Stderr: &errs}
	if code := program.Run(ctx); code != 0 {
		return errs.String()
	}
	_, usage, _ := strings.Cut(help.String(), "Usage:\n  hydrastore ")
	name, _, _ := strings.Cut(usage, " [flags]")
	group := strings.Contains(usage, " [command]\n")
	if named := strings.Join(args, " "); group && named != name && !strings.HasPrefix(named, name+" -") {
		return "there is no such command"
	}
	return ""
}

func TestDocs_ListEveryPolicyField(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range policyfield.All() {
		if !strings.Contains(string(page), "\n| `"+f.Name+"` |") {
			t.Errorf("add %s to the table of policy fields in docs/configuration.md", f.Name)
		}
	}
}
