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
		{"ada", "p\uff41ssword", true},
		{"jose\u0301.luis", "JOS\u00c9.LUIS", false},
		{"ada", "password of ada", true},
		{"Ada.Lovelace", "ada.lovelace", false},
		{"ada.lovelace", " Ada.Lovelace ", false},
		{"ada.lovelace", "ada.lovelace.1815", true},
	} {
		err := passwordpolicy.ValidateForUser(c.user, c.password)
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
		if err := passwordpolicy.Validate(rejected); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("ValidatePassword(%+q) = %v, want an error", rejected, err)
		}
	}
}

func TestValidate_Length(t *testing.T) {
	t.Parallel()
	for password, ok := range map[string]bool{
		"72345678": true, "1234567": false, "": false, strings.Repeat("a", 1024): true, strings.Repeat("a", 1025): false,
		"pässwörd": true, "\xff\xfe\xfd12345": false,
	} {
		err := passwordpolicy.Validate(password)
		if (err == nil) != ok {
			t.Errorf("a password of %d bytes: %v", len(password), err)
		}
		if err != nil && password != "" && strings.Contains(err.Error(), password) {
			t.Errorf("the error repeats the password")
		}
	}
}
