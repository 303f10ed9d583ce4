package profile_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/profile"
)

const (
	uuid         = "0b9d1a52-6a7e-4c0e-9d35-2f6f3f0c1e77"
	astroSession = `[["Map",1,2],"user",{"data":3,"expires":-1},{"id":4},42]`
)

func mixed(n int) string { return strings.Repeat("aB3x", n)[:n] }

func digest(n int) string { return strings.Repeat("0f", n)[:n] }

func nameOf(p *profile.Profile) string {
	if p == nil {
		return ""
	}
	return p.Name
}

func TestDetect_Frameworks(t *testing.T) {
	t.Parallel()
	v := sampleValues(t)
	for want, test := range map[string]struct {
		key, path string
		content   profile.RedisKeyContent
	}{
		"express":        {"sess:" + mixed(32), "", set(v["express-passport"])},
		"fastify":        {"sess:" + mixed(32), "", set(v["fastify-passport"])},
		"fastify-mgcrea": {"sess:" + mixed(21), "data.uid", hset("data", `{"uid":42}`, "expiry", "1")},
		"koa":            {uuid, "", set(v["koa-passport"])},
		"better-auth":    {mixed(32), "", set(v["better-auth"])},
		"astro":          {uuid, "user.data", set(astroSession)},
		"adonis":         {uuid, "", set(`{"message":{"auth_web":42},"purpose":"x"}`)},
		"django":         {":1:django.contrib.sessions.cache" + digest(32), "", set(v["django-pickle"])},
		"flask":          {"session:" + mixed(43), "", set("\x82\xa6_fresh\xc3\xa8_user_id\xa242")},
		"flask-pickle":   {"session:" + uuid, "", set(v["python-flask"])},
		"rails":          {"_session_id:2::" + digest(64), "", set(v["rails-cache"])},
		"laravel":        {"a_database_a_cache:" + mixed(40), "", set(v["laravel"])},
		"symfony":        {"PHPREDIS_SESSION:" + digest(26), "", set(v["php-symfony"])},
		"roundcube":      {digest(26), "", set(`a:2:{s:2:"ip";N;s:4:"vars";` + php("user_id|i:42;") + "}")},
		"magento":        {"sess_" + digest(26), "", hset("data", ":gz:"+deflate(`customer_base|a:1:{s:11:"customer_id";i:42;}`))},
		"moodle":         {"session_" + digest(26), "", hset("sid", php("x"), "timemodified", "i:1;", "userid", php("42"))},
		"lemonldap":      {digest(64), "", set(`{"_session_kind":"SSO","_whatToTrace":"42"}`)},
		"spring":         {"spring:session:sessions:" + uuid, "", hset(springContext, v["java-oidc"])},
		"sa-token":       {"satoken:login:token:" + uuid, "", set("42")},
		"fastapi-users":  {"fastapi_users_token:" + mixed(43), "", set("42")},
		"catalyst":       {"session:" + digest(40), "", set(v["catalyst"])},
		"postfixadmin":   {"PHPREDIS_SESSION:" + digest(26), "", set(`PFA_token|i:1;sessid|a:1:{s:8:"username";i:42;}`)},
		"gitea":          {digest(16), "", set(gobbed(t, map[any]any{"uid": int64(42), "uname": "ann"}))},
		"scs":            {"scs:session:" + mixed(43), "userID", set(v["scs"])},
		"gorilla":        {"session_" + mixed(52), "user_id", set(v["gorilla"])},
		"fiber":          {"session:" + mixed(43), "user_id", set(v["gorilla"])},
		"oauth2-proxy":   {"_oauth2_proxy-" + digest(32), "", set("\xc2D\xf5T")},
		"aspnet":         {uuid, "", hset("absexp", "-1", "sldexp", "1", "data", "\x02\x00")},
		"php":            {"sess:" + digest(26), "user_id", set(v["php"])},
		"gob":            {"session:" + mixed(20), "user_id", set(v["gorilla"])},
		"json":           {"sess:" + mixed(32), "u", set(`{"u":42}`)},
		"hash":           {"session:" + mixed(32), "u", hset("u", "42")},
	} {
		if got := nameOf(
			classifier(t, profile.Options{UserField: test.path}).DetectProfile(test.key, test.content)); got != want {
			t.Errorf("detected %q, want %q", got, want)
		}
		pinned, owner := classifier(t, profile.Options{Framework: want, UserField: test.path}), "42"
		if pinned.Profile().Opaque {
			owner = unreadable
		}
		if _, ok := pinned.MatchSessionKey(test.key); !ok || describe(pinned.ExtractOwner(test.content)) != owner {
			t.Errorf("%s: session key %v, owner %+v", want, ok, pinned.ExtractOwner(test.content))
		}
		if p := pinned.DetectProfile(test.key, test.content); p != nil {
			t.Errorf("%s: detected %s although it has a profile", want, p.Name)
		}
	}
}

func TestDetect_RequiresCertainty(t *testing.T) {
	t.Parallel()
	v := sampleValues(t)
	for name, test := range map[string]struct{ key, path, value, want string }{
		"cache key":          {"draft:1", "", v["express-passport"], ""},
		"anonymous":          {"sess:" + mixed(32), "", `{"cookie":{}}`, ""},
		"no marker":          {"sess:" + mixed(32), "", `{"passport":{"user":42}}`, ""},
		"form in Express":    {"sess:" + mixed(32), "", `{"cookie":{},"passport":"42"}`, ""},
		"form in Flask":      {"session:" + mixed(43), "", `{"_permanent":true,"passport":"42"}`, ""},
		"empty":              {"session:" + mixed(43), "", "", ""},
		"bare id":            {uuid, "u", `{"u":42}`, ""},
		"never parsed":       {"sess:" + mixed(32), profile.None, v["express-passport"], ""},
		"own pattern":        {"my:1", "", v["express-passport"], "express"},
		"own pattern, text":  {"my:1", "", "42", ""},
		"own pattern, gob":   {"my:1", "", v["gorilla"], ""},
		"own pattern, field": {"my:1", "uid", gobbed(t, map[any]any{"uid": 42}), "gob"},
		"tie":                {"my:1", "", `{"cookie":{},"passport":{"user":1},"_fresh":true,"_user_id":2}`, ""},
	} {
		c := classifier(t, profile.Options{UserField: test.path, Patterns: []string{"my:{id}"}})
		if got := nameOf(c.DetectProfile(test.key, set(test.value))); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func BenchmarkClassifier(b *testing.B) {
	open, pinned := classifier(b, profile.Options{}), classifier(b, profile.Options{Framework: "express"})
	key, plain, content := "sess:"+mixed(32), "cache:page:"+digest(40), set(sampleValues(b)["express-passport"])
	for name, run := range map[string]func(){
		"Match":               func() { pinned.MatchSessionKey(key) },
		"MatchWithoutProfile": func() { open.MatchSessionKey(plain) },
		"DetectPlainKey":      func() { open.DetectProfile(plain, content) },
		"Owner":               func() { pinned.ExtractOwner(content) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
		})
	}
}
