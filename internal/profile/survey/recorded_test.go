package survey_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/profile"
)

// recording is a file in testdata; its README.md has the format.
type recording struct {
	users, pattern string
	keys           []key
}

func readRecording(t *testing.T, file string) (r recording) {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		kind, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch kind {
		case "#":
		case "users":
			r.users = rest
		case "pattern":
			r.pattern = rest
		default:
			r.keys = append(r.keys, parseKey(t, kind, rest))
		}
	}
	return r
}

func parseKey(t *testing.T, kind, line string) key {
	t.Helper()
	ttl, line, _ := strings.Cut(line, " ")
	var words []string
	for line != "" {
		quoted, err := strconv.QuotedPrefix(line)
		if err != nil {
			t.Fatal(err)
		}
		word, _ := strconv.Unquote(quoted)
		words, line = append(words, word), strings.TrimSpace(line[len(quoted):])
	}
	k := text(words[0], words[1])
	if kind == "hash" {
		k = hash(words[0], words[1:]...)
	}
	k.withoutTTL = ttl != "ttl"
	return k
}

func TestSurvey_RecordedStacks(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no recordings")
	}
	for _, file := range files {
		r := readRecording(t, file)
		report := surveyOf(t, profile.Options{}, r.keys...)
		users := slices.Sorted(slices.Values(usersUnder(t, report.Proposal, r.keys)))
		if strings.Join(users, " ") != r.users || report.Proposal.Pattern != r.pattern {
			t.Errorf("%s: %+v finds %q, want %s under %s", file, report.Proposal, users, r.users, r.pattern)
		}
		shown, _ := json.Marshal(report)
		for _, k := range r.keys {
			if end := k.name[max(len(k.name)-8, 0):]; strings.Contains(string(shown), end) {
				t.Errorf("%s: the report shows the end of %s", file, k.name)
			}
		}
		if text := fmt.Sprint(report.Shapes); strings.Contains(text, "ann") || strings.Contains(text, "bob") {
			t.Errorf("%s: the report shows a user: %s", file, text)
		}
	}
}
