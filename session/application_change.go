package session

// ApplicationChange changes the settings of an [Application], whose fields have the same names. A nil field is left
// unchanged, and a zero value selects the default.
type ApplicationChange struct {
	Policy             *string
	Framework, Profile *string
	UserField          *string
	Realm              *string
	SessionPatterns    *[]string
	MaxMemoryBytes     *int64
	Eviction           *Eviction
	ScriptsDisabled    *bool
}

// AsChange returns the change that gives another application all settings of a.
func (a Application) AsChange() ApplicationChange {
	return ApplicationChange{
		Policy: &a.Policy, Framework: &a.Framework, Profile: &a.Profile, UserField: &a.UserField, Realm: &a.Realm,
		SessionPatterns: &a.SessionPatterns, MaxMemoryBytes: &a.MaxMemoryBytes, Eviction: &a.Eviction,
		ScriptsDisabled: &a.ScriptsDisabled,
	}
}

// Apply returns a with the change. It validates nothing.
func (ch ApplicationChange) Apply(a Application) Application {
	setIfGiven(&a.Policy, ch.Policy)
	setIfGiven(&a.Framework, ch.Framework)
	setIfGiven(&a.Profile, ch.Profile)
	setIfGiven(&a.UserField, ch.UserField)
	setIfGiven(&a.Realm, ch.Realm)
	setIfGiven(&a.SessionPatterns, ch.SessionPatterns)
	setIfGiven(&a.MaxMemoryBytes, ch.MaxMemoryBytes)
	setIfGiven(&a.Eviction, ch.Eviction)
	setIfGiven(&a.ScriptsDisabled, ch.ScriptsDisabled)
	return a
}

func setIfGiven[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}
