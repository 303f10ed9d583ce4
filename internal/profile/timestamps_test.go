package profile_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/profile"
)

// javaLong is a serialized java.lang.Long without the eight bytes of its value.
const javaLong = "\xac\xed\x00\x05sr\x00\x0ejava.lang.Long;\x8b\xe4\x90\xcc\x8f#\xdf\x02\x00\x01J\x00\x05value" +
	"xr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp"

func TestTimestampChanges_FindsOnlyDeclaredTimestamps(t *testing.T) {
	t.Parallel()
	v := sampleValues(t)
	symfony := func(cart, updated, created int) string {
		return fmt.Sprintf(`_sf2_attributes|a:1:{s:4:"cart";i:%d;}_sf2_meta|a:2:{s:1:"u";i:%d;s:1:"c";i:%d;}`,
			cart, updated, created)
	}
	const early, late = "\x00\x00\x01\xa2\x00\x00\x00\xff", "\x00\x00\x01\xa2\x00\x00\x01\x00"
	edit := func(name string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(v[name]) }
	for name, c := range map[string]struct {
		framework, field, before, after string
		want                            []string // the new bytes
	}{
		"symfony":                 {"symfony", "", symfony(1, 100, 100), symfony(1, 200, 100), []string{"200"}},
		"the same number earlier": {"symfony", "", symfony(200, 100, 50), symfony(200, 200, 50), []string{"200"}},
		"data, too":               {"symfony", "", symfony(1, 100, 50), symfony(2, 200, 50), nil},
		"data with equal values":  {"symfony", "", symfony(100, 100, 50), symfony(200, 200, 50), nil},
		"data alone":              {"symfony", "", symfony(100, 200, 50), symfony(200, 200, 50), nil},
		"another length":          {"symfony", "", symfony(10, 99, 50), symfony(1, 100, 50), nil},
		"unreadable":              {"symfony", "", symfony(1, 100, 50) + "x", symfony(1, 200, 50) + "x", nil},
		"another profile":         {"php", "", symfony(1, 100, 50), symfony(1, 200, 50), nil},
		"spring":                  {"spring", "lastAccessedTime", javaLong + early, javaLong + late, []string{late}},
		"spring with JSON":        {"spring", "lastAccessedTime", "100", "200", []string{"200"}},
		"another field":           {"spring", "creationTime", javaLong + early, javaLong + late, nil},
		"express": {
			"express", "", v["express-passport"], edit("express-passport", "02:18", "02:19"),
			[]string{"2026-12-18T02:19:42.104Z"},
		},
		"fastify": {
			"fastify", "", v["fastify-passport"], edit("fastify-passport", "48.875", "59.001", "48.227", "48.875"),
			[]string{"2026-12-18T02:18:59.001Z", "2026-12-18T02:18:48.875Z"},
		},
		"koa": {"koa", "", v["koa-passport"], edit("koa-passport", "333044", "444055"), []string{"1797560444055"}},
	} {
		classifier, err := profile.New(profile.Options{Framework: c.framework})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, change := range classifier.TimestampChanges(c.field, c.before, c.after) {
			got = append(got, change.New)
			if !strings.HasPrefix(c.before[change.Offset:], change.Old) ||
				!strings.HasPrefix(c.after[change.Offset:], change.New) {
				t.Errorf("%s: %+v is not at its offset", name, change)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
