package session

import (
	"errors"
	"slices"
	"unicode/utf8"
)

// Normal validates what is chosen of an application and returns it in its canonical form.
func (a Application) Normal() (Application, error) {
	var err error
	if a.Name, err = FoldUserName(a.Name); err != nil {
		return a, renamed(err, "name")
	}
	if a.People != "" {
		if a.People, err = FoldUserName(a.People); err != nil {
			return a, renamed(err, "realm")
		}
	}
	if a.People == a.Name {
		a.People = ""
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

// renamed gives an error about a name the field that it was asked for by.
func renamed(err error, field string) error {
	var e *Error
	if errors.As(err, &e) {
		named := *e
		named.Field = field
		return &named
	}
	return err
}
