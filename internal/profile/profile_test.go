package profile_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/session"
)

var update = flag.Bool("update", false, "rewrite the table in docs/profiles.md")

func TestNew_RejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	const valid = "name: a\nkeys: ['a:{id}']\nencodings: [json]\n"
	cases := map[string][]profile.Options{
		"framework":        {{Framework: "unknown"}, {Framework: "express", Source: valid}},
		"user_field":       {{UserField: "a..b"}, {Framework: "express", UserField: "[a]b"}},
		"session_patterns": {{Patterns: []string{"{id:4:octal}"}}},
		"profile":          {{Source: " "}, {Source: "name: a"}, {Source: strings.Replace(valid, "json", "xml", 1)}},
	}
	for _, line := range []string{
		"unknown: 1", "type: list", "type: hash", "detect: always", "user: [a.]", "markers: ['[a']", "nested: {.: [json]}",
		"nested: {a: ['']}", "ambiguous_keys: [a]", "opaque: true\nuser: [a]", `title: "\e"`, "---\nname: b",
		strings.Repeat("#", profile.MaxSourceBytes),
	} {
		cases["profile"] = append(cases["profile"], profile.Options{Source: valid + line})
	}
	classifier(t, profile.Options{Source: valid})
	for field, all := range cases {
		for _, o := range all {
			_, err := profile.New(o)
			if e, ok := errors.AsType[*session.Error](err); !ok || e.Code != session.CodeInvalid || e.Field != field {
				t.Errorf("%.100q: got %v, want an error for %s", o, err, field)
			}
		}
	}
}

func TestDocs_AreCurrent(t *testing.T) {
	t.Parallel()
	const file, header = "../../docs/profiles.md", "| name | framework | user | caveats |\n| --- | --- | --- | --- |\n"
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	if got := classifier(t, profile.Options{Source: example}).ExtractOwner(set(`{"account":{"id":42}}`)); got.ID != "42" {
		t.Errorf("the example gives %+v", got)
	}
	want, _, _ := strings.Cut(string(page), header)
	want += header
	for _, p := range profile.BuiltinProfiles() {
		if source, _ := os.ReadFile("builtin/" + p.Name + ".yaml"); string(source) != p.SourceText() {
			t.Errorf("%s is not in the file of its name", p.Name)
		}
		user := "built in"
		if p.Opaque {
			user = "unreadable"
		} else if p.NeedsUserField {
			user = "`--user-field`"
		}
		want += fmt.Sprintf("| [%s](../internal/profile/builtin/%[1]s.yaml) | %s | %s | %s |\n",
			p.Name, p.Title, user, strings.Join(p.Caveats, " "))
	}
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Error("the table is out of date: go test ./internal/profile -run TestDocs -update")
	}
}
