// Package agent derives a short client description from a User-Agent header.
package agent

import (
	"strings"

	"github.com/mileusna/useragent"
)

const maxAgentNameBytes = 40

// ParseUserAgent returns a browser and its operating system, such as Firefox and Linux, or else a program name. It
// returns nothing for an unknown client without a simple name, because the header is untrusted.
func ParseUserAgent(userAgent string) (browser, system, program string) {
	parsed := useragent.Parse(userAgent)
	if parsed.OS != "" {
		if parsed.Device == "iPhone" || parsed.Device == "iPad" {
			return parsed.Name, parsed.Device, ""
		}
		return parsed.Name, parsed.OS, ""
	}
	name, _, _ := strings.Cut(userAgent, "/")
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_. "
	if len(name) > maxAgentNameBytes || strings.Trim(name, plain) != "" {
		return "", "", ""
	}
	return "", "", name
}
