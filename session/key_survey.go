package session

// KeySurvey describes a sample of an application's Redis keys. It contains no value and no session id.
type KeySurvey struct {
	Keys   int        // in the sample
	Shapes []KeyShape // at most 10; those that may be sessions come first
	// Proposal is nil if the application's settings already find users, or if no field looks like a user.
	Proposal *ProfileProposal
	// MissingUserField is the application's user field if no sampled value has it, and otherwise "".
	MissingUserField string
	// Fields are the sorted paths of at most 20 fields of the likely sessions, from which an operator can choose the user
	// field. They are listed only if no user is recognised and there is no proposal.
	Fields []string
}

// WithoutAdvice returns the survey as it is for an application whose users are recognised.
func (s KeySurvey) WithoutAdvice() KeySurvey { return KeySurvey{Keys: s.Keys, Shapes: s.Shapes} }

// KeyShape is a group of sampled keys with similar names.
type KeyShape struct {
	// Pattern is a session key pattern, such as "sess:{id:16+}", if the keys may be sessions. Otherwise it is a glob of
	// their first word, such as "cache:*".
	Pattern  string
	Keys     int
	Sessions int    // the keys that match the application's current patterns
	Type     string // of most values, as the command TYPE names it; "" = none was read
	Encoding string // of most strings, as a chain of decoders such as "zlib json"; "" = none fits
	// UserFields are the paths of at most three fields that look like a user, the most likely first.
	UserFields []string
}

// ProfileProposal holds the settings under which the users of a sample are recognised. They replace the fields of
// Application that have the same names.
type ProfileProposal struct {
	Pattern string // of the KeyShape that seems to hold the sessions

	Framework, Profile, UserField string
	SessionPatterns               []string
}
