package survey_test

import (
	"bytes"
	"compress/zlib"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/survey"
	"github.com/hydrastore/hydrastore/session"
)

const (
	hexID  = "6f1ed002ab5595859014ebf0951522d9"
	uuidID = "3f2b8c1e-7a54-4c0e-9d11-0a1b2c3d4e5f"
	ample  = 1 << 30
)

type key struct {
	name       string
	value      keyspace.Value
	withoutTTL bool
}

func text(name, value string) key { return key{name: name, value: keyspace.String(value)} }

func hash(name string, pairs ...string) key {
	value, err := keyspace.AppendElements(nil, keyspace.TypeHash, pairs)
	if err != nil {
		panic(err)
	}
	return key{name: name, value: value}
}

func compressed(plain string) string {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	w.Write([]byte(plain))
	w.Close()
	return out.String()
}

func surveyOf(t testing.TB, o profile.Options, keys ...key) session.KeySurvey {
	t.Helper()
	s, err := survey.New(t.Context(), o, ample)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range keys {
		s.Add(k.name, func() (keyspace.Value, bool) { return k.value, !k.withoutTTL })
	}
	return s.Report()
}

// usersUnder returns the users that the proposed settings find.
func usersUnder(t *testing.T, p *session.ProfileProposal, keys []key) (users []string) {
	t.Helper()
	if p == nil {
		return nil
	}
	c, err := profile.New(profile.Options{
		Framework: p.Framework, Source: p.Profile, UserField: p.UserField, Patterns: p.SessionPatterns,
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range keys {
		_, isSession := c.MatchSessionKey(k.name)
		if owner := c.ExtractOwner(profile.ContentFromValue(k.value)); isSession && owner.Kind == profile.User {
			users = append(users, owner.ID)
		}
	}
	return users
}

func TestSurvey_FindsThePattern(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"app:session:" + hexID:                    "app:session:{id:16+}",
		"APP_sessions:" + hexID:                   "APP_sessions:{id:16+}",
		"mySession_" + hexID:                      "mySession_{id:16+}",
		"app_v3.3_flask-session/" + uuidID:        "app_v3.3_flask-session/{id:uuid}",
		":1:app.sessions.cache" + hexID:           ":1:app.sessions.{id:16+}",
		"session:" + hexID + ":data":              "session:{id:16+}:data",
		"session-" + hexID + "-data":              "session-{id:16+}-data",
		"{session}:" + hexID:                      "{session}:{id:16+}",
		"session:_a-Zk3v9QpX7sLm2RtB0-x_":         "session:{id:16+}",
		"session:Zk3v9QpX7sLm2RtB.0a1B2c3D":       "session:{id:16+:any}",
		"session:violet:" + hexID:                 "session:{id:16+:any}",
		"session:violet-" + hexID:                 "session:{id:16+}",
		"violet_app_session_" + hexID:             "violet_app_session_{id:16+}",
		"user:violet:session:" + hexID:            "*:session:{id:16+}",
		"shop_9f8e7d6c:session:" + hexID:          "*:session:{id:16+}",
		hexID:                                     "{id:28+:hex}",
		"Zk3v9QpX7sLm2RtB0a1B":                    "{id:16+}",
		"app-cache:!%40app%2Fjar:" + uuidID:       "app-cache:!%40app%2Fjar:{id:uuid}",
		"session:qwhzkvnrtplmxbcdfgjsyaeiouqwhzk": "session:{id:16+}",
	} {
		keys := []key{text(name, `{"user_id":"violet"}`)}
		p := surveyOf(t, profile.Options{}, keys...).Proposal
		if p == nil || p.Pattern != want || fmt.Sprint(usersUnder(t, p, keys)) != "[violet]" {
			t.Errorf("%s: got %+v, want the pattern %s", name, p, want)
		}
	}
}

func TestSurvey_FindsTheUser(t *testing.T) {
	t.Parallel()
	const name, plain = "app:session:" + hexID, `{"user_id":42,"theme":"dark"}`
	for title, c := range map[string]struct {
		key       key
		framework string // "" = a custom profile
	}{
		"an id before a name":    {text(name, `{"username":"ann","email":"a@b.test","userId":42}`), "json"},
		"an object":              {text(name, `{"id":7,"auth":{"user":{"id":42,"name":"ann"}}}`), "json"},
		"not the impersonator":   {text(name, `{"impersonator":{"user_id":1},"original_user_id":1,"uid":42}`), "json"},
		"not a list of others":   {text(name, `{"friends":[{"user_id":1}],"sub":"42"}`), "json"},
		"not the session's id":   {text(name, `{"uid":"`+hexID+`","account_id":42}`), "json"},
		"a name with dots":       {text(name, `{"auth.user.id":42}`), "json"},
		"a name with a digest":   {text(name, `{"`+uuidID+`":{"user_id":42}}`), "json"},
		"another prefix":         {text(name, `{"cookie":{},"passport":{"user":42}}`), "express"},
		"another field":          {text(name, `{"cookie":{},"userId":42}`), "express"},
		"PHP":                    {text(name, `user_id|i:42;`), "php"},
		"a chain":                {text(name, base64.StdEncoding.EncodeToString([]byte(compressed(plain)))), ""},
		"a mark":                 {text(name, "j:"+plain), ""},
		"a value in a value":     {text(name, `{"data":"{\"user_id\":42}"}`), ""},
		"only the user":          {text(name, "42"), "json"},
		"a hash":                 {hash(name, "user_id", "42"), "hash"},
		"a value in a hash":      {hash(name, "data", plain), "hash"},
		"a serialized hash user": {hash(name, "user_id", `"42"`), ""},
	} {
		p := surveyOf(t, profile.Options{}, c.key).Proposal
		if fmt.Sprint(usersUnder(t, p, []key{c.key})) != "[42]" || p.Framework != c.framework {
			t.Errorf("%s: got %+v, want user 42 with the profile %q", title, p, c.framework)
		}
	}
}

func TestSurvey_CoversEveryEncodingOfAShape(t *testing.T) {
	t.Parallel()
	keys := []key{text("session:1"+hexID, `{"user_id":1}`), text("session:2"+hexID, compressed(`{"user_id":2}`))}
	if p := surveyOf(t, profile.Options{}, keys...).Proposal; fmt.Sprint(usersUnder(t, p, keys)) != "[1 2]" {
		t.Errorf("got %+v, want both users", p)
	}
}

func TestSurvey_FixesTheLengthOfBareIDsOnlyIfItIsConstant(t *testing.T) {
	t.Parallel()
	for format, want := range map[string]string{"%016x%016x": "{id:32:hex}", "%x%016x": "{id:25+:hex}"} {
		random := rand.New(rand.NewPCG(1, 2))
		var keys []key
		for range 300 {
			keys = append(keys, text(fmt.Sprintf(format, random.Uint64(), random.Uint64()), `{"user_id":1}`))
		}
		p := surveyOf(t, profile.Options{}, keys...).Proposal
		if len(usersUnder(t, p, keys)) != len(keys) || p.Pattern != want {
			t.Errorf("%s: got %+v, want the pattern %s", format, p, want)
		}
	}
}

func TestSurvey_DoesNotTakeACacheForEncryptedSessions(t *testing.T) {
	t.Parallel()
	cached, encrypted := text("cache:"+hexID, `{"user_id":1}`), text("session:"+hexID, "\xf3\x01\x9a")
	if p := surveyOf(t, profile.Options{}, cached, encrypted).Proposal; p != nil {
		t.Errorf("got %+v", p)
	}
}

func TestSurvey_ProposesNothingWithoutEvidence(t *testing.T) {
	t.Parallel()
	const user = `{"user_id":42}`
	for title, c := range map[string]struct {
		options profile.Options
		key     key
	}{
		"no user":           {key: text("session:"+hexID, `{"user_id":null,"cart":[1]}`)},
		"an encrypted one":  {key: text("session:"+hexID, "\xf3\x01\x9a\x77 no format")},
		"a pending login":   {key: text("session:"+hexID, `{"pending_user_id":42}`)},
		"too long a path":   {key: text("session:"+hexID, `{"`+strings.Repeat("a_", 125)+`":{"user_id":42}}`)},
		"no random id":      {key: text("session:daily_login_counts", user)},
		"a lasting record":  {key: key{"invoice:" + uuidID, keyspace.String(user), true}},
		"a job":             {key: text("celery-task-meta-"+uuidID, user)},
		"a password reset":  {key: text("auth:reset:"+hexID, user)},
		"a recognised user": {profile.Options{Framework: "json", UserField: "user_id"}, text("sess:"+hexID, user)},
		"parsing is off":    {profile.Options{UserField: profile.None}, text("sess:"+hexID, user)},
	} {
		if p := surveyOf(t, c.options, c.key).Proposal; p != nil {
			t.Errorf("%s: got %+v", title, p)
		}
	}
}

func TestSurvey_GroupsKeysAndShowsOnlyWords(t *testing.T) {
	t.Parallel()
	random := rand.NewChaCha8([32]byte{})
	newID := func(encode func([]byte) string) string {
		id := make([]byte, 24)
		random.Read(id)
		return encode(id)
	}
	var keys []key
	for i := range 3000 { // some of these ids start or end like a word
		keys = append(keys, text("web_session_"+newID(base64.RawURLEncoding.EncodeToString), fmt.Sprintf(
			`{"tabs":{"%s":{"user_id":"violet"}},"violet@example.org":{"uid":%d}}`, newID(hex.EncodeToString), 1+i)))
	}
	for i := range 20 {
		keys = append(keys, text(fmt.Sprintf("cache:violet:%d:%s", i, newID(hex.EncodeToString)), "<p>"))
	}
	keys = append(keys, hash("violet", "a", "b"), hash("violet2", "a", "b"))
	got := surveyOf(t, profile.Options{}, keys...)
	want := []session.KeyShape{
		{
			Pattern: "web_session_{id:16+}", Keys: 2999, Type: "string", Encoding: "json",
			UserFields: []string{"tabs.*.user_id", "*.uid"},
		},
		{Pattern: "cache:*", Keys: 20, Type: "string"},
		{Pattern: "*", Keys: 3, Type: "hash"}, // one id has too little besides words
	}
	if !reflect.DeepEqual(got.Shapes, want) || got.Keys != len(keys) {
		t.Errorf("got %d keys and\n%+v, want\n%+v", got.Keys, got.Shapes, want)
	}
	if n := len(usersUnder(t, got.Proposal, keys)); n != 3000 {
		t.Errorf("%+v finds %d users", got.Proposal, n)
	}
}

func TestSurvey_StopsReadingAtItsLimits(t *testing.T) {
	t.Parallel()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	bomb := keyspace.String(compressed(`{"a":"` + strings.Repeat("x", 4<<20) + `"}`))
	longName := `{"` + strings.Repeat("a_", 120) + `":`
	longPaths := keyspace.String(strings.Repeat(longName, 5) + "[" + strings.Repeat("1,", 99) + "1]}}}}}")
	for title, c := range map[string]struct {
		ctx       context.Context
		budget    int
		value     keyspace.Value
		wantReads int
	}{
		"values of one shape": {t.Context(), ample, keyspace.String("x"), 500},
		"the budget":          {t.Context(), 8 << 20, bomb, 4},
		"long paths":          {t.Context(), 8 << 20, longPaths, 4},
		"the time":            {canceled, ample, bomb, 0},
	} {
		s, err := survey.New(c.ctx, profile.Options{}, c.budget)
		if err != nil {
			t.Fatal(err)
		}
		reads := 0
		for i := range 600 {
			s.Add(fmt.Sprint("session:", i, hexID), func() (keyspace.Value, bool) {
				reads++
				return c.value, true
			})
		}
		if reads != c.wantReads {
			t.Errorf("%s: read %d values, want %d", title, reads, c.wantReads)
		}
	}
}

// Whatever a key holds, a proposal must be valid and find a user in it.
func FuzzSurvey(f *testing.F) {
	f.Add("session:"+hexID, `{"a[b]|c":"{\"user\":{\"id\":1}}"}`)
	f.Add("sess'\"\\:"+uuidID+":{id}", `!{"uid":1}`)
	f.Add(":-_"+hexID+"_-:", `uid|i:1;`)
	f.Fuzz(func(t *testing.T, name, value string) {
		keys := []key{text(name, value)}
		if p := surveyOf(t, profile.Options{}, keys...).Proposal; p != nil && len(usersUnder(t, p, keys)) != 1 {
			t.Errorf("%+v finds no user", p)
		}
	})
}

func TestReport_PrefersFieldOfMostLogins(t *testing.T) {
	t.Parallel()
	for rare, want := range map[string]string{
		`{"checkout":{"user_id":"7"}}`:     "username", // without the common field
		`{"username":"ann","user_id":"7"}`: "user_id",
	} {
		keys := []key{text("app_session:"+hexID, rare)}
		for i := range 20 {
			keys = append(keys, text(fmt.Sprintf("app_session:%s%02d", hexID[2:], i), `{"username":"ann"}`))
		}
		if got := surveyOf(t, profile.Options{}, keys...).Shapes[0].UserFields; len(got) == 0 || got[0] != want {
			t.Errorf("beside %s: got the fields %q, want %s first", rare, got, want)
		}
	}
}

func TestReport_HidesAddressInKeyName(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"session:alice.smith@example.com:" + hexID, "alice@example.com:session:" + hexID} {
		report := surveyOf(t, profile.Options{}, text(name, `{"user_id":1}`))
		if got := fmt.Sprint(report.Shapes, report.Proposal); report.Proposal == nil || strings.Contains(got, "alice") {
			t.Errorf("%s: got %s, want a proposal without the address", name, got)
		}
	}
}

func TestSurvey_UsesTheConfiguredUserField(t *testing.T) {
	t.Parallel()
	const value = `{"auth":{"member_no":101,"nick":"ann"},"views":1}`
	for stored, wantFramework := range map[string]string{value: "json", compressed(value): ""} {
		keys := []key{text("CLUB_sessions:"+hexID, stored)}
		got := surveyOf(t, profile.Options{UserField: "auth.member_no"}, keys...)
		p := got.Proposal
		if fmt.Sprint(usersUnder(t, p, keys)) != "[101]" || p.Framework != wantFramework || got.MissingUserField != "" {
			t.Fatalf("got %+v with %+v, want the user 101", got, p)
		}
		c, err := profile.New(profile.Options{Framework: p.Framework, Source: p.Profile})
		if err != nil || !strings.Contains(fmt.Sprint(c.Profile().Warnings()), "until the cookie changes") {
			t.Errorf("%+v does not warn of ids that a login keeps: %v", p, err)
		}
	}
}

func TestSurvey_ListsTheFieldsIfNoneIsTheUser(t *testing.T) {
	t.Parallel()
	const value = `{"auth":{"member_no":101},"tabs":{"` + hexID + `":1},"views":1}`
	for _, prefix := range []string{"CLUB_sessions:", "club:"} {
		for _, userField := range []string{"", "auth.membr_no"} {
			got := surveyOf(t, profile.Options{UserField: userField}, text(prefix+hexID, value))
			if got.Proposal != nil || got.MissingUserField != userField ||
				fmt.Sprint(got.Fields) != "[auth.member_no tabs.* views]" {
				t.Errorf("%s with the user field %q: got %+v", prefix, userField, got)
			}
		}
	}
}
