package profile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const maxIDBytes = 256

// keyPattern describes the whole name of a session key. A prefix would not do: locks and caches share theirs with
// sessions.
type keyPattern struct {
	anyStart       bool
	prefix, suffix string
	minID, maxID   int
	alphabet       string // "", "hex", "mixed", "uuid" or "any"
}

var patternSyntax = regexp.MustCompile(`^(\*?)([^*]*)\{id(?::(\d+)(\+?))?(?::(hex|mixed|uuid|any))?\}([^*]*)$`)

func parsePattern(text string) (keyPattern, error) {
	m := patternSyntax.FindStringSubmatch(text)
	if m == nil || strings.Count(text, "{id") != 1 || (m[1] != "" && m[2] == "") {
		return keyPattern{}, errors.New(`must contain {id} once, and * only before leading text, as in "*:sess:{id:32}"`)
	}
	p := keyPattern{anyStart: m[1] != "", prefix: m[2], suffix: m[6], minID: 1, maxID: maxIDBytes, alphabet: m[5]}
	if m[3] != "" {
		p.minID, _ = strconv.Atoi(m[3])
		if m[4] == "" {
			p.maxID = p.minID
		}
	}
	if p.alphabet == "uuid" {
		p.minID, p.maxID = 36, 36
	}
	switch {
	case p.minID < 1 || p.minID > maxIDBytes:
		return p, fmt.Errorf("must have an id of 1 to %d characters", maxIDBytes)
	case len(text) > contract.MaxPatternBytes || len(p.prefix) > contract.MaxPrefixBytes || !utf8.ValidString(text):
		return p, fmt.Errorf("must be UTF-8 of at most %d bytes, %d of them before {id}",
			contract.MaxPatternBytes, contract.MaxPrefixBytes)
	}
	return p, nil
}

// match returns the part of a name before the id.
func (p *keyPattern) match(name string) (prefix string, ok bool) {
	end := len(name) - len(p.suffix)
	start := len(p.prefix)
	switch {
	case end-start < p.minID:
		return "", false
	case p.anyStart && p.minID == p.maxID:
		start = end - p.minID
	case p.anyStart:
		start += strings.LastIndex(name[:min(end-p.minID, contract.MaxPrefixBytes)], p.prefix)
	}
	prefix = name[:start]
	return prefix, end-start <= p.maxID && p.matchesPrefix(prefix) && name[end:] == p.suffix &&
		p.matchesID(name[start:end])
}

func (p *keyPattern) matchesPrefix(prefix string) bool {
	if prefix == p.prefix {
		return true
	}
	return p.anyStart && len(prefix) <= contract.MaxPrefixBytes && strings.HasSuffix(prefix, p.prefix)
}

func (p *keyPattern) matchesID(id string) bool {
	var upper, beyondHex bool
	var punctuation int
	for _, c := range []byte(id) {
		switch {
		case 'a' <= c && c <= 'f', '0' <= c && c <= '9':
		case 'g' <= c && c <= 'z':
			beyondHex = true
		case 'A' <= c && c <= 'Z':
			upper, beyondHex = true, true
		case strings.IndexByte("_-,=+/", c) >= 0:
			punctuation++
		default:
			return p.alphabet == "any"
		}
	}
	switch p.alphabet {
	case "hex":
		return !beyondHex && punctuation == 0
	case "mixed":
		return upper && punctuation == 0
	case "uuid":
		if beyondHex || punctuation != 4 {
			return false
		}
		return id[8] == '-' && id[13] == '-' && id[18] == '-' && id[23] == '-'
	}
	return !strings.HasSuffix(id, "_LOCK") // phpredis names a session's lock key with this suffix
}

type keyPatterns []keyPattern

func (all keyPatterns) match(name string) (prefix string, ok bool) {
	for i := range all {
		if prefix, ok := all[i].match(name); ok {
			return prefix, true
		}
	}
	return "", false
}

// union returns a new list without duplicates.
func (all keyPatterns) union(more keyPatterns) keyPatterns {
	all = slices.Clip(all)
	for _, p := range more {
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	return all
}
