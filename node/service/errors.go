package service

import (
	"github.com/hydrastore/hydrastore/session"
)

// moreSevereError returns the error to report for a request of several writes. An unknown outcome takes precedence over
// a definite failure.
func moreSevereError(a, b error) error {
	if a == nil || session.CodeOf(b) == session.CodeOutcomeUnknown {
		return b
	}
	return a
}
