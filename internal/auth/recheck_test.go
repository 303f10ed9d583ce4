package auth_test

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/auth/slapdtest"
	"github.com/hydrastore/hydrastore/session"
)

func recheckOutcome(err error) string {
	switch {
	case err == nil:
		return "confirmed"
	case errors.Is(err, auth.ErrNotAllowed):
		return "not allowed"
	case errors.Is(err, auth.ErrRejected):
		return "refused"
	}
	return "unknown"
}

func TestDirectory_Recheck(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	c := openLDAP(t, s)
	c.SearchDN, c.SearchPassword, c.RecheckInterval = slapdtest.SearchDN, slapdtest.SearchPassword, time.Minute
	c.AllowedGroups, c.GroupRoles = []string{"staff"}, []auth.GroupRole{{Group: "ops", Role: session.RoleAdmin}}
	want := func(c auth.DirectoryConfig, user, want string) auth.GrantedPermissions {
		t.Helper()
		granted, err := newDirectory(t, c).Recheck(t.Context(), user)
		if got := recheckOutcome(err); got != want {
			t.Errorf("%s: got %s (%v), want %s", user, got, err, want)
		}
		return granted
	}
	if got := want(c, "ada", "confirmed"); !slices.Contains(got.Roles, session.RoleAdmin) || got.RecheckIn != time.Minute {
		t.Errorf("got %+v, want an admin who is due in a minute", got)
	}
	want(c, "o,neil", "not allowed")
	if err := s.DeleteUser("ada"); err != nil {
		t.Fatal(err)
	}
	want(c, "ada", "refused")

	accounts := c
	accounts.Kind, accounts.Domain, accounts.UserPattern = auth.Microsoft, "CORP", slapdtest.AccountPattern
	want(accounts, `corp\eve`, "confirmed")
	want(accounts, `corp\nobody`, "refused")

	wrongPassword, hiddenUsers := c, c
	wrongPassword.SearchPassword = "expired"
	want(wrongPassword, "bob", "unknown")
	hiddenUsers.UserPattern = strings.Replace(c.UserPattern, "ou=users", "ou=hidden", 1)
	want(hiddenUsers, "bob", "unknown")
	s.Stop()
	want(c, "bob", "unknown")
}

func TestDirectory_RecheckRefusesDisabledAccounts(t *testing.T) {
	t.Parallel()
	for status, want := range map[[2]string]string{
		{"userAccountControl", "512"}:               "confirmed",
		{"userAccountControl", "514"}:               "refused",
		{"accountExpires", "0"}:                     "confirmed",
		{"accountExpires", "9223372036854775807"}:   "confirmed",
		{"accountExpires", "132223104000000000"}:    "refused", // 2020
		{"pwdAccountLockedTime", "20260101000000Z"}: "confirmed",
		{"pwdAccountLockedTime", "000001010000Z"}:   "refused",
		{"nsAccountLock", "TRUE"}:                   "refused",
	} {
		c := recheckedDomain(t, func(request string) [][]byte {
			attributes := map[string]string{"sAMAccountName": "ada"}
			if strings.Contains(request, status[0]) {
				attributes[status[0]] = status[1]
			}
			return [][]byte{entry("cn=Ada,"+slapdtest.BaseDN, attributes), ldapResult(searchDone, 0)}
		})
		if _, err := newDirectory(t, c).Recheck(t.Context(), `corp\ada`); recheckOutcome(err) != want {
			t.Errorf("%s: got %v, want %s", status, err, want)
		}
	}
}

// recheckedDomain configures a domain with a search account, which accepts every bind.
func recheckedDomain(t *testing.T, search func(request string) [][]byte) auth.DirectoryConfig {
	c := auth.DefaultDirectoryConfig(auth.Microsoft)
	c.Domain, c.BaseDN, c.Insecure, c.Timeout = "CORP", slapdtest.BaseDN, true, testTimeout
	c.SearchDN, c.SearchPassword, c.RecheckInterval = `CORP\search`, "secret", time.Minute
	c.Servers = []string{fakeDirectory(t, func(operation byte, request string) [][]byte {
		if operation == bindRequest {
			return [][]byte{ldapResult(bindResponse, 0)}
		}
		return search(request)
	})}
	return c
}

// domainWithGroups returns a directory in which ada is in n groups, named prefix0 to prefix99. The first may log in.
func domainWithGroups(t *testing.T, prefix string, n int, searchResult uint16) auth.DirectoryConfig {
	t.Helper()
	c := recheckedDomain(t, func(request string) [][]byte {
		if strings.Contains(request, "sAMAccountName") {
			user := entry("cn=Ada,"+slapdtest.BaseDN, map[string]string{"sAMAccountName": "ada"})
			return [][]byte{user, ldapResult(searchDone, 0)}
		}
		var groups [][]byte
		for i := range n {
			groups = append(groups, entry(fmt.Sprintf("cn=%s%d,ou=%d,%s", prefix, i%100, i, slapdtest.BaseDN), nil))
		}
		return append(groups, ldapResult(searchDone, searchResult))
	})
	c.NestedGroups, c.AllowedGroups = true, []string{prefix + "0"}
	c.SiteGroups = []string{auth.AllGroups}
	return c
}

func TestDirectory_UnlistedGroupsLockOutNoUser(t *testing.T) {
	t.Parallel()
	prefix := strings.Repeat("g", 30)
	c := domainWithGroups(t, prefix, 100, ldap.LDAPResultSuccess)
	c.SiteGroups = append(c.SiteGroups, prefix+"1")
	c.GroupRoles = []auth.GroupRole{{Group: prefix + "2", Role: session.RoleAdmin}}
	var log strings.Builder
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	got, err := newDirectory(t, c).Recheck(t.Context(), `corp\ada`)
	if want := []string{prefix + "0", prefix + "1", prefix + "2"}; err != nil || !slices.Equal(got.Info.Groups, want) {
		t.Errorf("got the groups %q, %v; want %q", got.Info.Groups, err, want)
	}
	if !strings.Contains(log.String(), "ada") {
		t.Errorf("got the log %q, want a warning that names the user", log.String())
	}
}

func TestDirectory_DropsNoListedGroup(t *testing.T) {
	t.Parallel()
	prefix := strings.Repeat("g", 30)
	c := domainWithGroups(t, prefix, 100, ldap.LDAPResultSuccess)
	for i := range 100 {
		c.SiteGroups = append(c.SiteGroups, fmt.Sprint(prefix, i))
	}
	if _, err := newDirectory(t, c).Recheck(t.Context(), `corp\ada`); recheckOutcome(err) != "unknown" {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}

func TestDirectory_RecheckRefusesUsersAboveLimits(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		groups, nameBytes int
		result            uint16
		want              string
	}{
		"at the limit":        {1000, 10, ldap.LDAPResultSuccess, "confirmed"},
		"too many groups":     {1000, 10, ldap.LDAPResultSizeLimitExceeded, "not allowed"},
		"too many bytes":      {10, 60_000, ldap.LDAPResultSuccess, "not allowed"},
		"limit of the server": {2, 10, ldap.LDAPResultSizeLimitExceeded, "unknown"},
	} {
		groupName := strings.Repeat("g", tc.nameBytes)
		c := domainWithGroups(t, groupName, tc.groups, tc.result)
		if _, err := newDirectory(t, c).Recheck(t.Context(), `corp\ada`); recheckOutcome(err) != tc.want {
			t.Errorf("%s: got %v, want %s", name, err, tc.want)
		}
	}
}

func TestDirectory_LargeReferralLocksOutNoUser(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	c := openLDAP(t, s)
	c.SearchDN, c.SearchPassword, c.RecheckInterval = slapdtest.SearchDN, slapdtest.SearchPassword, time.Minute
	c.AllowedGroups = []string{"staff"}
	var urls []string
	for i := range 600 {
		urls = append(urls, fmt.Sprintf("ldap://host%d.invalid/cn=%s", i, strings.Repeat("a", 900)))
	}
	if err := s.AddReferral(urls); err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]string{"ada": "confirmed", "o,neil": "not allowed"} {
		if _, err := newDirectory(t, c).Recheck(t.Context(), user); recheckOutcome(err) != want {
			t.Errorf("%s: got %v, want %s", user, err, want)
		}
	}
}
