package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// addSurvey adds the shapes of an application's keys to its details, and the proposed command as the footer.
func addSurvey(t *table, a session.Application, s session.KeySurvey) {
	if s.Keys < a.Sessions+a.Usage.PlainKeys {
		t.addRow("sample", pluralize(s.Keys, "key"))
	}
	describeSurvey(s, func(name, text string) { t.addRow(name, text) })
	if p := s.Proposal; p != nil {
		t.footer = "\n" + proposalAdvice(p) + "\n" + profileCommand("set "+shellQuote(a.Name), a, *p)
	}
}

// describeSurvey calls row for each line about a survey, except for its proposal.
func describeSurvey(s session.KeySurvey, row func(name, text string)) {
	for _, shape := range s.Shapes {
		row("key shape", formatKeyShape(shape))
	}
	if s.MissingUserField != "" {
		row("warning", "No sampled value has the user field "+s.MissingUserField+".")
	}
	if len(s.Fields) > 0 {
		row("fields", strings.Join(s.Fields, ", ")+"; if one of them is the user, name it with --user-field")
	}
}

func formatKeyShape(s session.KeyShape) string {
	text := s.Pattern + ": " + pluralize(s.Keys, "key")
	if format := slices.DeleteFunc([]string{s.Type, s.Encoding}, func(s string) bool { return s == "" }); len(format) > 0 {
		text += " (" + strings.Join(format, ", ") + ")"
	}
	if s.Sessions > 0 {
		text += ", " + pluralize(s.Sessions, "session")
	}
	if len(s.UserFields) > 0 {
		text += ", user in " + strings.Join(s.UserFields, " or ")
	}
	return text
}

func proposalAdvice(p *session.ProfileProposal) string {
	return fmt.Sprintf("If the keys %s are the sessions, this command makes their users known:", p.Pattern)
}

// profileCommand returns the command "hydrastore app VERB" that changes the settings of current to those of p.
func profileCommand(verb string, current session.Application, p session.ProfileProposal) string {
	words := []string{"hydrastore app", verb}
	if p.Profile != "" {
		words = append(words, "--profile", shellQuote(p.Profile))
	} else if p.Framework != "" {
		words = append(words, "--framework", p.Framework)
	}
	if p.UserField != current.UserField {
		words = append(words, "--user-field", shellQuote(p.UserField))
	}
	if !slices.Equal(p.SessionPatterns, current.SessionPatterns) {
		for _, pattern := range p.SessionPatterns {
			words = append(words, "--session-pattern", shellQuote(pattern))
		}
	}
	return strings.Join(words, " ")
}

var shellWord = regexp.MustCompile(`^[\w.:-]+$`)

// shellQuote returns s as one word of a POSIX shell.
func shellQuote(s string) string {
	if shellWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
