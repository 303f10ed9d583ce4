package certs

import (
	"net"
	"regexp"
	"strings"
)

// label matches one label of a host name (RFC 1123), plus the underscore that private networks use. Labels are safe in
// file names.
const label = `[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?`

var hostNames = regexp.MustCompile(`^` + label + `(\.` + label + `)*$`)

const maxHostNameLen = 253

func isHostName(name string) bool {
	return len(name) <= maxHostNameLen && net.ParseIP(name) == nil && hostNames.MatchString(name)
}

// canonicalHostName returns a name in the form that certificates use.
func canonicalHostName(name string) string {
	if ip := net.ParseIP(name); ip != nil {
		return ip.String()
	}
	return strings.ToLower(name)
}
