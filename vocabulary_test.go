package hydrastore_test

import (
	"bytes"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// standardTerms maps each banned word to the term that Redis, etcd, the RFCs or Go's standard library use.
func standardTerms() map[string]string {
	terms := map[string]string{}
	for words, term := range map[string]string{
		"judge judges judged judging": "validate, authorize or evaluate",
		"refusal refusals":            "rejection or error",
		"whoever somebody anybody":    "the actor: caller, client, user or node",
		"vouch vouches vouched":       "trusted login",
		"log-in log-ins":              "login",
		"log-out log-outs":            "logout",
		"folder folders":              "directory",
		"stranger strangers":          "unauthenticated peer",
		"mend mends mended":           "fix or repair",
		"patience":                    "timeout",
		"anew":                        "again, reset or retry",
		"garbled":                     "malformed or corrupt",
		"kin":                         "sibling",
		"fate":                        "outcome",
	} {
		for word := range strings.FieldsSeq(words) {
			terms[word] = term
		}
	}
	return terms
}

// splitWords returns the lower-case words of a line, also those within camelCase and snake_case names.
func splitWords(line string) []string {
	var spaced strings.Builder
	previous := ' '
	for _, r := range line {
		if unicode.IsLower(previous) && unicode.IsUpper(r) {
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(unicode.ToLower(r))
		previous = r
	}
	return wordPattern.FindAllString(spaced.String(), -1)
}

// wordPattern keeps two kinds of hyphenated words whole: the banned spellings, and the module name kin-openapi.
var wordPattern = regexp.MustCompile(`log-(?:in|out)s?\b|kin-openapi|[a-z0-9]+`)

// textFiles returns the repository's text files by slash-separated path, without local and third-party files.
func textFiles(t *testing.T) map[string]string {
	t.Helper()
	skipped := []string{".git", ".env", "bin", "data", "dist", "node_modules", "package-lock.json", "go.sum"}
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains(skipped, entry.Name()) && entry.IsDir():
			return fs.SkipDir
		case slices.Contains(skipped, entry.Name()) || !entry.Type().IsRegular():
			return nil
		}
		data, err := os.ReadFile(name)
		if !bytes.Contains(data, []byte{0}) {
			files[name] = string(data)
		}
		return err
	})
	if err != nil || files["README.md"] == "" {
		t.Fatalf("read %d files: %v", len(files), err)
	}
	return files
}

func TestVocabulary_UsesStandardTerms(t *testing.T) {
	t.Parallel()
	terms := standardTerms()
	for name, text := range textFiles(t) {
		if name == "vocabulary_test.go" || strings.HasSuffix(name, ".pb.go") || strings.Contains(name, "common_passwords") {
			continue
		}
		for number, line := range strings.Split(name+"\n"+text, "\n") { // line 0 is the file's name
			for _, word := range splitWords(line) {
				if term, banned := terms[word]; banned {
					t.Errorf("%s:%d: %q: write %s (see docs/glossary.md)", name, number, word, term)
				}
			}
		}
	}
}

func TestSplitWords(t *testing.T) {
	t.Parallel()
	got := splitWords("wallPatience of a Log-in, data_folder; log-index")
	want := []string{"wall", "patience", "of", "a", "log-in", "data", "folder", "log", "index"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
