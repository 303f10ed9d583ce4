package main

import (
	"slices"
	"testing"
)

func TestServerHelp_TranslatesRenamedFlags(t *testing.T) {
	t.Parallel()
	flags := []string{"server", "--storage-type=raft", "--node-log-store=wal"}
	for help, want := range map[serverHelp][]string{
		"  --storage-type string\n":   flags,
		"  --tokenizer-type string\n": {"server", "--tokenizer-type=raft", "--node-log-store=wal"},
	} {
		if got := help.translate(flags); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", help, got, want)
		}
	}
}
