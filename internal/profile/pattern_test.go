package profile_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/session"
)

func TestMatch_WithoutProfile(t *testing.T) {
	t.Parallel()
	id, digest := strings.Repeat("aB3x", 16), strings.Repeat("0f", 32)
	const uuid, plain = "0b9d1a52-6a7e-4c0e-9d35-2f6f3f0c1e77", "(plain)"
	c := classifier(t, profile.Options{Patterns: []string{"{id:16}", "*:web:{id}.json"}})
	for name, want := range map[string]string{
		"sess:" + id[:32]:                                     "sess:",
		"sess:count":                                          plain,
		"PHPREDIS_SESSION:" + digest[:26]:                     "PHPREDIS_SESSION:",
		"PHPREDIS_SESSION:" + digest[:26] + "_LOCK":           plain,
		"ci_session:ci_session:" + digest[:32]:                "ci_session:ci_session:",
		"ci_session:ci_session:" + digest[:32] + ":lock":      plain,
		"_oauth2_proxy-" + digest[:32] + ".lock":              plain,
		"shop_database_shop_cache:" + id[:40]:                 "shop_database_shop_cache:",
		"shop_database_shop_cache:" + digest[:40]:             plain, // a rate limit
		"shop_database_shop_cache:session:" + id[:40]:         plain, // a lock
		"a:1:django.contrib.sessions.cached_db" + digest[:32]: "a:1:django.contrib.sessions.cached_db",
		"_session_id:2::" + digest:                            "_session_id:2::",
		"spring:session:sessions:" + uuid:                     "spring:session:sessions:",
		"spring:session:sessions:expires:" + uuid:             plain,
		"better-auth:active-sessions-" + id[:16]:              plain,
		digest[:16]:                                           "",
		digest[:17]:                                           plain,
		"eu:web:7.json":                                       "eu:web:",
		"eu:web:.json":                                        plain,
		"":                                                    plain,
	} {
		got, ok := c.MatchSessionKey(name)
		if !ok {
			got = plain
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestNew_RejectsInvalidPatterns(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{
		"", "sess:", "sess:*", "{id", "{idx}", "{id:0}", "{id:x}", "{id:257}", "{id}{id}", "*{id}", "a*b{id}", "{id}*",
		"\xff{id}", strings.Repeat("p", 65) + "{id}",
	} {
		_, err := profile.New(profile.Options{Patterns: []string{pattern}})
		if session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("%q: got %v", pattern, err)
		}
	}
}

func TestMatch_Alphabets(t *testing.T) {
	t.Parallel()
	for pattern, names := range map[string][2]string{
		"{id:4:hex}":   {"09af", "09ag"},
		"{id:4:mixed}": {"09aF", "09af"},
		"{id:4+}":      {"abcde", "abc"},
		"{id:4:any}":   {"a!%.", "a!%.."},
		"{id:uuid}":    {"0b9d1a52-6a7e-4c0e-9d35-2f6f3f0c1e77", "0b9d1a526-a7e-4c0e-9d35-2f6f3f0c1e77"},
		"*:{id:2}":     {strings.Repeat("p", 63) + ":ab", strings.Repeat("p", 64) + ":ab"},
	} {
		c := classifier(t, profile.Options{Patterns: []string{pattern}})
		for i, name := range names {
			if _, ok := c.MatchSessionKey(name); ok != (i == 0) {
				t.Errorf("%s matches %s: %v", pattern, name, ok)
			}
		}
	}
}

func classifier(t testing.TB, o profile.Options) *profile.SessionKeyClassifier {
	t.Helper()
	c, err := profile.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}
