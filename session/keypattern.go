package session

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// KeyPattern describes the whole name of a session key. A prefix would not do: locks and caches share theirs with
// sessions.
type KeyPattern struct {
	anyStart       bool
	prefix, suffix string
	minID, maxID   int
	mixedCase      bool // the id has an upper-case letter and no punctuation, unlike the digests in neighbouring keys

	// FreshIDs: the library never stores a new session under the id of an ended one.
	FreshIDs bool
}

// Lengths of session ids. Built-in patterns require more, so that keys such as session:count stay plain.
const (
	minBuiltInIDBytes = 16
	maxIDBytes        = 256
)

// ParseKeyPattern parses [*]TEXT{id}TEXT. A leading * stands for any text. {id} stands for 1 to 256 letters, digits and
// the characters _-,=+/ and {id:N} for exactly N of them. The error is an *Error with CodeInvalid.
func ParseKeyPattern(pattern string) (KeyPattern, error) {
	p := KeyPattern{minID: 1, maxID: maxIDBytes}
	prefix, rest, opened := strings.Cut(pattern, "{id")
	length, suffix, closed := strings.Cut(rest, "}")
	p.prefix, p.anyStart = strings.CutPrefix(prefix, "*")
	p.suffix = suffix
	if digits, ok := strings.CutPrefix(length, ":"); ok {
		p.minID, _ = strconv.Atoi(digits)
		p.maxID, length = p.minID, ""
	}
	switch {
	case !opened || !closed || length != "" || p.minID < 1 || p.maxID > maxIDBytes || strings.Contains(suffix, "{id"):
		return p, Invalid("session_patterns", `must contain {id} or {id:LENGTH} once, as in "myapp:{id}"`)
	case strings.Contains(p.prefix+suffix, "*") || p.anyStart && p.prefix == "":
		return p, Invalid("session_patterns", `may have * only at the start and before text, as in "*:sess:{id}"`)
	case len(pattern) > MaxPatternBytes || len(p.prefix) > MaxPrefixBytes || !utf8.ValidString(pattern):
		return p, Invalid("session_patterns", "must be UTF-8 of at most %d bytes, %d of them before {id}",
			MaxPatternBytes, MaxPrefixBytes)
	}
	return p, nil
}

// match returns the part of a name before the id.
func (p *KeyPattern) match(name string) (prefix string, ok bool) {
	name, ok = strings.CutSuffix(name, p.suffix)
	if !ok || len(name) < len(p.prefix)+p.minID {
		return "", false
	}
	start := 0
	if p.anyStart {
		start = strings.LastIndex(name[:min(len(name)-p.minID, MaxPrefixBytes)], p.prefix)
	}
	if start < 0 || !strings.HasPrefix(name[start:], p.prefix) {
		return "", false
	}
	prefix, id := name[:start+len(p.prefix)], name[start+len(p.prefix):]
	return prefix, p.matchesID(id)
}

func (p *KeyPattern) matchesID(id string) bool {
	if len(id) > p.maxID || strings.HasSuffix(id, "_LOCK") { // as phpredis names the lock of a session
		return false
	}
	var upper, punctuation bool
	for _, c := range []byte(id) {
		switch {
		case 'A' <= c && c <= 'Z':
			upper = true
		case 'a' <= c && c <= 'z' || '0' <= c && c <= '9':
		case strings.IndexByte("_-,=+/", c) >= 0:
			punctuation = true
		default:
			return false
		}
	}
	return !p.mixedCase || upper && !punctuation
}

// KeyPatterns decides which keys of an application are session keys.
type KeyPatterns []KeyPattern

// NewKeyPatterns returns the built-in patterns followed by an application's own. It omits invalid ones.
func NewKeyPatterns(own []string) KeyPatterns {
	var all KeyPatterns
	add := func(traits KeyPattern, patterns ...string) {
		for _, pattern := range patterns {
			if p, err := ParseKeyPattern(pattern); err == nil {
				p.minID, p.mixedCase, p.FreshIDs = max(p.minID, traits.minID), traits.mixedCase, traits.FreshIDs
				all = append(all, p)
			}
		}
	}
	add(KeyPattern{minID: minBuiltInIDBytes},
		"sess:{id}",                    // connect-redis, Fastify
		"session:{id}",                 // Flask-Session, Catalyst, fiber, fasthttp/session, lua-resty-session
		"session_{id:52}",              // boj/redistore, gin-contrib/sessions
		"PHPREDIS_SESSION:{id}",        // phpredis
		"sf_s{id}",                     // Symfony
		"*ci_session:{id}",             // CodeIgniter
		"*:MWSession:{id:32}",          // MediaWiki
		"SimpleSAMLphpsession.{id}",    // SimpleSAMLphp
		"AIOHTTP_SESSION_{id}",         // aiohttp-session
		"beaker_cache:{id:32}:session", // Beaker
		"sess_{id:26}", "sess_{id:32}", // Magento
	)
	add(KeyPattern{minID: minBuiltInIDBytes, FreshIDs: true},
		"*:django.contrib.sessions.cache{id:32}", "*:django.contrib.sessions.cached_db{id:32}",
		"*:2::{id:64}",              // Rack, Rails
		"*session:sessions:{id:36}", // Spring Session
		"shiro:session:{id}", "scs:session:{id}", "koa:sess:{id}", "_oauth2_proxy-{id}",
		"expires:{id:40}", "flash:{id:40}", // Catalyst
	)
	add(KeyPattern{mixedCase: true, FreshIDs: true}, "better-auth:{id:32}")
	add(KeyPattern{mixedCase: true}, // Laravel 5 to 13; its rate limiters use SHA-1 digests under the same prefixes
		"*_cache:{id:40}", "*_cache_:{id:40}", "*_cache_{id:40}", "*-cache-{id:40}",
		"*_database_{id:40}", "*-database-{id:40}",
	)
	add(KeyPattern{}, own...)
	return all
}

// Match returns the first pattern that a name matches, and the part of the name before the id, which is no secret. The
// pattern is nil for a plain key.
func (all KeyPatterns) Match(name string) (pattern *KeyPattern, prefix string) {
	for i := range all {
		if prefix, ok := all[i].match(name); ok {
			return &all[i], prefix
		}
	}
	return nil, ""
}
