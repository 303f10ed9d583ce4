package contract

import (
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// AppFailureKinds returns all kinds of incidents.
func AppFailureKinds() []session.IncidentKind {
	return []session.IncidentKind{
		session.IncidentUnsupported, session.IncidentTooLarge, session.IncidentStaleWrite, session.IncidentOutOfMemory,
		session.IncidentEvicted,
		session.IncidentScriptLimit, session.IncidentHiddenPattern, session.IncidentLoginAfterRevoke,
	}
}

const (
	MaxIncidents           = 64
	MaxIncidentDetailBytes = 64
)

// SanitizeAppFailureDetail truncates a detail and replaces all but printable ASCII, since it reaches terminals.
func SanitizeAppFailureDetail(detail string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, detail[:min(len(detail), MaxIncidentDetailBytes)])
}
