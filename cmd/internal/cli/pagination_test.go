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
)

// command is how pages name a command within a sentence. Blocks of commands are run by e2e/docs.
var command = regexp.MustCompile("`hydrastore ([a-z][^`]+)`")

// TestPagesNameCommandsThatExist: each command that a sentence names is there, with these flags.
func TestPagesNameCommandsThatExist(t *testing.T) {
	t.Parallel()
	// What stands for a value, and what a shell would take.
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
				if said := misnamed(t, strings.Fields(plain.Replace(m[1]))); said != "" {
					t.Errorf("%s: hydrastore %s: %s", filepath.Base(page), m[1], said)
				}
			}
		}
	}
	if len(found) < 50 {
		t.Errorf("the pages name %d commands, which are too few to be all", len(found))
	}
}

// misnamed asks for a command's help. It returns what is wrong with the command's name or flags; "" = nothing.
func misnamed(t *testing.T, args []string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a command that takes --help for the value of its last flag does nothing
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
