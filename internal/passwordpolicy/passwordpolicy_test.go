package passwordpolicy_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/session"
)

func TestValidate_RejectsGuessable(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		user, password string
		ok             bool
	}{
		{"ada", "password", false},
		{"ada", "PassWord", false},
		{"ada", "12345678", false},
		{"ada", "qwertyuiop", false},
		{"ada", "password\n12345678", false},
		{"ada", "p\uff41ssword", false},
		{"ada.lovelace", "\uff41da.lovelace.1815", false},
		{"jose\u0301.luis", "JOS\u00c9.LUIS", false},
		{"ada", "password of ada", true},
		{"Ada.Lovelace", "ada.lovelace", false},
		{"ada.lovelace", " Ada.Lovelace ", false},
		{"ada.lovelace", "ada.lovelace.1815", false},
		{"ada.lovelace", "ada.lovelace was here", true},
		{"ada", "Winter2026!", false},
		{"ada", "Welcome1!", false},
		{"ada", "Changeme123", false},
		{"ada", "hydrastore", false},
		{"ada", "#P@ssw0rd#", false},
		{"ada", "Sunshine77?", false},
		{"ada", "aaaaaaaaa", false},
		{"ada", "xyz!xyz!xyz", false},
		{"ada", "lmnopqrstu", false},
		{"ada", "winter 8304719265", true},
	} {
		err := passwordpolicy.Rules{}.ValidateForUser(c.user, c.password)
		if (err == nil) != c.ok || (err != nil && session.CodeOf(err) != session.CodeInvalid) {
			t.Errorf("%q as the password of %s: %v, want it to be taken: %v", c.password, c.user, err, c.ok)
		}
	}
}

// RFC 8265, section 4.2: keyboards send composed or decomposed letters, and spaces of several kinds.
func TestValidate_PreparesFirst(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"contrase\u006e\u0303a": "contrase\u00f1a", "zwei\u00a0worte": "zwei worte", "Upper and lower": "Upper and lower",
		"\uff41\uff42": "\uff41\uff42", "\U0001f600\U0001f600": "\U0001f600\U0001f600",
	} {
		if got, ok := passwordpolicy.Prepare(typed); got != want || !ok {
			t.Errorf("PreparePassword(%+q) = %+q, %v; want %+q", typed, got, ok, want)
		}
	}
	for _, rejected := range []string{
		"siebe\u0301nx", // 7 letters: the last one is composed
		"with\ttabulator", "with\u200binvisible", "with\u0378unassigned",
	} {
		if err := (passwordpolicy.Rules{}).Validate(rejected); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("ValidatePassword(%+q) = %v, want an error", rejected, err)
		}
	}
}

func TestValidate_Length(t *testing.T) {
	t.Parallel()
	for password, ok := range map[string]bool{
		"72345678": true, "1234567": false, "": false, strings.Repeat("8 bytes.", 128): true,
		strings.Repeat("a", 1025): false,
		"pässwörd":                true, "\xff\xfe\xfd12345": false,
	} {
		err := passwordpolicy.Rules{}.Validate(password)
		if (err == nil) != ok {
			t.Errorf("a password of %d bytes: %v", len(password), err)
		}
		if err != nil && password != "" && strings.Contains(err.Error(), password) {
			t.Errorf("the error repeats the password")
		}
	}
}

func TestRules_OfOrganization(t *testing.T) {
	t.Parallel()
	rules := passwordpolicy.Rules{
		MinLength: 12, Denied: passwordpolicy.ParseDenyList("ExampleCorp\r\n\n  seen in a breach \n904417265583"),
	}
	for password, ok := range map[string]bool{
		"eleven char": false, "twelve chars": true, "examplecorp2026!": false, "1Ex@mpleCorp": false,
		"Seen in a breach": false, "904417265583": false, "904417265584": true, "examplecorp pays me": true,
		"\uff45xamplecorp2026!": false,
	} {
		if err := rules.Validate(password); (err == nil) != ok {
			t.Errorf("%q: got %v, want it to be accepted: %v", password, err, ok)
		}
		if err := (passwordpolicy.Rules{}).Validate(password); err != nil {
			t.Errorf("%q with the built-in rules: %v", password, err)
		}
	}
}
