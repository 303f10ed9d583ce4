package keyspace_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
)

// replay checks a transcript, whose lines are "command => reply ! event:key ...". "" is an empty argument.
func replay(t *testing.T, file string, rewrite bool, run func([]string) (keyspace.Reply, []string)) {
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(data), "\n")
	for i, line := range lines {
		if line == "" || line[0] == '#' {
			continue
		}
		command, want, _ := strings.Cut(line, " => ")
		reply, events := run(strings.Split(strings.ReplaceAll(command, `""`, ""), " "))
		got := keyspacetest.Format(reply)
		if len(events) > 0 {
			got += " ! " + strings.Join(events, " ")
		}
		lines[i] = command + " => " + got
		if got != want && !rewrite {
			t.Errorf("%s:%d: %s\n got %s\nwant %s", file, i+1, command, got, want)
		}
	}
	if rewrite {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func transcripts(t *testing.T) []string {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no transcripts")
	}
	return files
}

func TestTranscripts_MatchCommands(t *testing.T) {
	t.Parallel()
	for _, file := range transcripts(t) {
		s := newStore()
		replay(t, file, false, func(command []string) (keyspace.Reply, []string) {
			reply := s.run(command...)
			return reply, s.events
		})
	}
}
