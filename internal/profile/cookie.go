package profile

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/v2"
	"net/url"
	"slices"
	"strings"
)

// CookieIDs returns the distinct session ids that a pasted text may contain. The text is an id, the value of a cookie,
// NAME=VALUE, or a Cookie or Set-Cookie header. Signatures are removed, not verified.
func CookieIDs(text string) (ids []string) {
	for part := range strings.SplitSeq(text, ";") {
		_, value, _ := strings.Cut(part, "=")
		for _, v := range []string{part, value} {
			ids = append(ids, idsInCookieValue(v)...)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == "" })
}

// beakerSignatureLength is that of the HMAC-SHA1, in hex, that Beaker puts before the id.
const beakerSignatureLength = 40

func idsInCookieValue(value string) []string {
	value = strings.Trim(value, " \t\r\n\"'")
	if unescaped, err := url.PathUnescape(value); err == nil {
		value = unescaped
	}
	ids := []string{value}
	signed := strings.TrimPrefix(value, "s:")                // Express
	if dot := strings.LastIndexByte(signed, '.'); dot >= 0 { // also Fastify, Flask, and Tomcat's name of the node
		ids = append(ids, signed[:dot])
	}
	if id, ok := fastifyStoreID(value); ok {
		ids = append(ids, id)
	}
	if len(value) > beakerSignatureLength && isHex(value[:beakerSignatureLength]) {
		ids = append(ids, value[beakerSignatureLength:])
	}
	decoded, err := base64.StdEncoding.DecodeString(value)
	if err == nil && isHex(strings.ReplaceAll(string(decoded), "-", "")) {
		ids = append(ids, string(decoded)) // Spring Session
	}
	return ids
}

// fastifyStoreID returns the id under which @fastify/session 11.2 stores the session of a cookie. The cookie has a
// prefix, the JSON array [store id, session id] in base64url, a dot and a signature (the library's lib/session.js).
func fastifyStoreID(value string) (id string, ok bool) {
	signed, ok := strings.CutPrefix(value, "@fastify/session:v1.")
	if !ok {
		return "", false
	}
	encoded, _, _ := strings.Cut(signed, ".")
	array, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return "", false
	}
	var ids [2]string
	if err := json.Unmarshal(array, &ids); err != nil {
		return "", false
	}
	return ids[0], true
}

func isHex(text string) bool { return strings.Trim(text, "0123456789abcdef") == "" }

// SessionKeyNames returns the distinct names of the session keys that may have an id. A pattern that starts with * is
// completed with each of prefixes, which are results of MatchSessionKey.
func (c *SessionKeyClassifier) SessionKeyNames(id string, prefixes []string) (names []string) {
	digest := sha256.Sum256([]byte(id)) // Rack stores a session under this
	for _, p := range c.keys {
		ids := []string{id}
		if strings.HasSuffix(p.prefix, rackDigestPrefix) && len(id) >= minRackIDLength && isHex(id) {
			ids = append(ids, hex.EncodeToString(digest[:]))
		}
		for _, prefix := range append(slices.Clip(prefixes), p.prefix) {
			for _, id := range ids {
				name := prefix + id + p.suffix
				if matched, ok := p.match(name); ok && matched == prefix {
					names = append(names, name)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Rack's cookie has an id of at least 128 bits, and the key has its SHA-256 after a version.
const (
	rackDigestPrefix = "2::"
	minRackIDLength  = 32
)
