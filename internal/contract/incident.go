package contract

import (
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// IncidentKinds returns all kinds of incidents.
func IncidentKinds() []session.IncidentKind {
	return []session.IncidentKind{
		session.IncidentUnsupported, session.IncidentTooLarge, session.IncidentStaleWrite, session.IncidentOutOfMemory,
		session.IncidentEvicted, session.IncidentOverloaded, session.IncidentBuffersFull,
		session.IncidentScriptLimit, session.IncidentLoginAfterRevoke,
	}
}

// Limits on the incidents of one application. Beyond MaxIncidents, new details are counted as session.OtherIncidents.
const (
	MaxIncidents           = 64
	MaxIncidentDetailBytes = 64
)

// SanitizeIncidentDetail truncates a detail and replaces all but printable ASCII, since it reaches terminals.
func SanitizeIncidentDetail(detail string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, detail[:min(len(detail), MaxIncidentDetailBytes)])
}
