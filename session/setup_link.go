package session

import "time"

// SetupSteps is what a setup link allows its holder, each once.
type SetupSteps struct {
	Password     bool // set the password of the account, without the current one
	SecondFactor bool // enroll the user's first second factor, together with the password
}

// SetupLink is a one-time link that an admin passes to a user.
type SetupLink struct {
	User string
	// URL is a secret. Without a login host it is only a path, which works at every site that has the login pages.
	URL string
	SetupSteps
	ExpiresAt time.Time
	ResponseMeta
}
