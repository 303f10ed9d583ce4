package username_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

func TestFoldOwner(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"Ada": "ada", "Shop/Ada": "shop/Ada", "SHOP/": "shop/", "shop/a/B": "shop/a/B", "Shop/jose\u0301": "shop/jose\u0301",
	} {
		if got, err := username.FoldOwner(in); err != nil || got != want {
			t.Errorf("FoldOwner(%q) = %q, %v; want %q", in, got, err, want)
		}
	}
	for _, in := range []string{"", "/", "/42"} {
		if got, err := username.FoldOwner(in); err == nil {
			t.Errorf("FoldOwner(%q) = %q; want an error", in, got)
		}
	}
}

// FoldOwner leaves an application user's name unchanged, so every listed name can be queried.
func TestAppUser_NameIsFolded(t *testing.T) {
	t.Parallel()
	own, shared := session.Application{Name: "shop"}, session.Application{Name: "shop", Realm: "customers"}
	cluster := session.Application{Name: "shop", Realm: session.ClusterRealm}
	for _, c := range []struct {
		application session.Application
		id, want    string
	}{
		{own, "42", "shop/42"}, {own, "Ada", "shop/Ada"}, {own, "a/b", "shop/a/b"}, {own, "", ""},
		{own, "a\nb", "shop/sha256:fhj3NzEbLcOy8mndeDlrA1HxT7Zu-oefdoyyMYGIPHg"},
		{own, strings.Repeat("4", 123), "shop/" + strings.Repeat("4", 123)},
		{own, strings.Repeat("4", 124), "shop/sha256:mq4-qdaVqk73oynhbDpXOfpp4P--O-liTUOYHXvqIcw"},
		{shared, "42", "customers/42"}, {cluster, "Ada", "ada"}, {cluster, "a/b", ""}, {cluster, "", ""},
	} {
		got := username.AppUser(&c.application, c.id)
		if got != c.want {
			t.Errorf("AppUser(%q) of %+v = %q; want %q", c.id, c.application, got, c.want)
		}
		if folded, err := username.FoldOwner(got); got != "" && (err != nil || folded != got) {
			t.Errorf("FoldOwner(%q) = %q, %v", got, folded, err)
		}
	}
}

// A search for "ann ", to revoke the sessions of ann lee, must not match anna.
func TestFoldPrefix_KeepsTrailingSpace(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{"Ann": "ann", "Ann ": "ann ", " ann": "ann", "Shop/Ann ": "shop/Ann "} {
		for range 2 { // the API folds a prefix, and the service once more
			got, err := username.FoldPrefix(prefix)
			if got != want || err != nil {
				t.Errorf("%q: got %q, %v, want %q", prefix, got, err, want)
			}
			prefix = got
		}
	}
	if got, err := username.FoldPrefix(" "); err == nil {
		t.Errorf("a space alone became %q, which selects everybody", got)
	}
}

// A user with a long id is not anonymous, and can be found by the application's id.
func TestAppUser_LongID(t *testing.T) {
	t.Parallel()
	id := strings.Repeat("uid=ann,", 30)
	for _, realm := range []string{"shop", strings.Repeat("p", contract.MaxApplicationNameBytes)} {
		appUser := username.AppUser(&session.Application{Name: "shop", Realm: realm}, id)
		if found, err := username.FoldOwner(realm + "/" + id); err != nil || found != appUser ||
			appUser == "" ||
			len(appUser) > session.MaxUserNameBytes {
			t.Errorf("%s is %q, and FoldOwner finds %q, %v", id, appUser, found, err)
		}
	}
}
