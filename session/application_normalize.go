package session

import (
	"errors"
	"slices"
	"unicode/utf8"
)

// Normalize validates the settings of an application and returns it in canonical form.
func (a Application) Normalize() (Application, error) {
	var err error
	if a.Name, err = FoldUserName(a.Name); err != nil {
		return a, withField(err, "name")
	}
	if a.Realm != "" {
		if a.Realm, err = FoldUserName(a.Realm); err != nil {
			return a, withField(err, "realm")
		}
	}
	if a.Realm == a.Name {
		a.Realm = ""
	}
	if a.Policy == "" {
		a.Policy = PresetApplication
	}
	if err := ValidatePolicyName(a.Policy); err != nil {
		return a, err
	}
	if a.Eviction == "" {
		a.Eviction = EvictAnonymous
	}
	a.SessionPatterns = slices.Compact(slices.Sorted(slices.Values(a.SessionPatterns)))
	if !utf8.ValidString(a.UserField) {
		return a, Invalid("user_field", "must be valid UTF-8")
	}
	return a, ValidateApplication(a)
}

// withField returns a copy of a coded error with its Field replaced.
func withField(err error, field string) error {
	var e *Error
	if errors.As(err, &e) {
		named := *e
		named.Field = field
		return &named
	}
	return err
}
