package auth_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/auth/slapdtest"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// startSlapd starts a directory, or skips the test where slapd is not installed and need not be.
func startSlapd(t *testing.T) *slapdtest.Server {
	t.Helper()
	_, err := slapdtest.Path()
	testutil.RequireExternal(t, err)
	s, err := slapdtest.Start(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// openLDAP is the configuration for the users of startSlapd, over TLS.
func openLDAP(t *testing.T, s *slapdtest.Server) auth.DirectoryConfig {
	t.Helper()
	c := auth.DefaultDirectoryConfig(auth.OpenLDAP)
	c.Servers, c.TLS = []string{s.URLTLS()}, trust(t, s)
	c.UserPattern, c.BaseDN = slapdtest.UserPattern, slapdtest.BaseDN
	c.Timeout = testTimeout
	return c
}

// testTimeout limits logins that normally finish within milliseconds.
const testTimeout = time.Minute

func trust(t *testing.T, s *slapdtest.Server) *tls.Config {
	t.Helper()
	text, err := os.ReadFile(s.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
}

func newDirectory(t *testing.T, c auth.DirectoryConfig) *auth.Directory {
	t.Helper()
	d, err := auth.NewDirectory(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

// outcome classifies the result of a login.
func outcome(err error) string {
	switch {
	case err == nil:
		return "in"
	case errors.Is(err, auth.ErrRejected):
		return "rejected"
	}
	return "unknown"
}

func TestDirectory_OpenLDAPBind(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	plain := openLDAP(t, s)
	plain.Servers, plain.Insecure = []string{s.URL()}, true
	starting := openLDAP(t, s)
	starting.Servers = []string{s.URL()}
	for name, c := range map[string]auth.DirectoryConfig{"ldaps": openLDAP(t, s), "StartTLS": starting,
		"in the clear": plain} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDirectory(t, c)
			for _, l := range []struct{ user, password, want string }{
				{"ada", "ada" + slapdtest.Password, "in"},
				{"bob", "bob" + slapdtest.Password, "in"},
				{"o,neil", "o,neil" + slapdtest.Password, "in"},
				{"ada", "bob" + slapdtest.Password, "rejected"},
				{"ada", "x", "rejected"},
				{"unknown-user", "ada" + slapdtest.Password, "rejected"},
				{"eve", "eve" + slapdtest.Password, "rejected"}, // outside the user pattern's OU
				{"ada,ou=users", "ada" + slapdtest.Password, "rejected"},
				{"*", "ada" + slapdtest.Password, "rejected"},
				{"ａｄａ", "ada" + slapdtest.Password, "rejected"}, // slapd treats full-width letters as the same name
				{"x\\", "x", "rejected"}, {"#", "x", "rejected"}, {strings.Repeat("é", 64), "x", "rejected"},
			} {
				if _, err := d.Authenticate(t.Context(), l.user, l.password); outcome(err) != l.want {
					t.Errorf("%q with %q: got %s (%v), want %s", l.user, l.password, outcome(err), err, l.want)
				}
			}
		})
	}
}

// The server must authenticate over TLS before it receives a password.
func TestDirectory_RejectsUntrustedServer(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	for _, url := range []string{s.URLTLS(), s.URL()} {
		c := openLDAP(t, s)
		c.Servers, c.TLS = []string{url}, nil // the system does not trust the test CA
		_, err := newDirectory(t, c).Authenticate(t.Context(), "ada", "ada"+slapdtest.Password)
		var unknown x509.UnknownAuthorityError
		if outcome(err) != "unknown" || (!errors.As(err, &unknown) && !strings.Contains(err.Error(), "unknown authority")) {
			t.Errorf("%s: got %v, want a certificate error", url, err)
		}
	}
}

func TestDirectory_MicrosoftRequiresDomain(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	c := auth.DefaultDirectoryConfig(auth.Microsoft)
	c.Servers, c.TLS, c.BaseDN, c.Domain, c.Timeout = []string{
		s.URLTLS(),
	}, trust(t, s), slapdtest.BaseDN, "CORP", testTimeout
	c.UserPattern = slapdtest.AccountPattern // slapd binds by distinguished names only
	c.GroupPolicies = []auth.GroupPolicy{{Group: "Staff", Policy: "office"}, {Group: "ops", Policy: "night"}}
	d := newDirectory(t, c)
	for _, l := range []struct{ user, password, want string }{
		{`corp\eve`, "eve" + slapdtest.Password, "in"},
		{`corp\eve`, "x", "rejected"},
		{`eve`, "eve" + slapdtest.Password, "rejected"},
		{`other\eve`, "eve" + slapdtest.Password, "rejected"},
		{`corp\`, "eve" + slapdtest.Password, "rejected"},
		{`corp\corp\eve`, "eve" + slapdtest.Password, "rejected"},
		{`corp\` + strings.Repeat("e", 21), "x", "rejected"},
		{`corp\ｅｖｅ`, "eve" + slapdtest.Password, "rejected"},
		{`corp\frank`, "frank" + slapdtest.Password, "rejected"}, // binds, but not as the entry with that account name
		{`corp\grace`, "frank" + slapdtest.Password, "rejected"},
	} {
		g, err := d.Authenticate(t.Context(), l.user, l.password)
		if outcome(err) != l.want {
			t.Errorf("%q with %q: got %s (%v), want %s", l.user, l.password, outcome(err), err, l.want)
		}
		if err == nil && !slices.Equal(g.Policies, []string{"office"}) {
			t.Errorf("got the policies %q, want the one of staff", g.Policies)
		}
	}
}

var rolesWanted = map[string][]session.Role{
	"ada": {session.RoleAdmin}, "bob": {session.RoleAdmin, session.RoleUser}, "o,neil": nil,
}

func TestDirectory_GroupRules(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	c := openLDAP(t, s)
	c.AllowedGroups = []string{"ops", "cn=Named,ou=groups," + slapdtest.BaseDN}
	c.GroupPolicies = []auth.GroupPolicy{{"named", "by-name"}, {"ops", "night"}, {"staff", "office"}, {"staff", "night"}}
	c.GroupRoles = []auth.GroupRole{
		{"named", session.RoleUser},
		{"named", session.RoleAdmin},
		{"staff", session.RoleAdmin},
	}
	d := newDirectory(t, c)
	want := func(user, outcomeWanted string, policies ...string) {
		t.Helper()
		g, err := d.Authenticate(t.Context(), user, user+slapdtest.Password)
		if roles := rolesWanted[user]; err == nil && !slices.Equal(g.Roles, roles) {
			t.Errorf("%s: got the roles %q, want %q", user, g.Roles, roles)
		}
		if outcome(err) != outcomeWanted || !slices.Equal(g.Policies, policies) {
			t.Errorf("%s: got %s (%v) with %q, want %s with %q", user, outcome(err), err, g.Policies, outcomeWanted, policies)
		}
	}
	want("ada", "in", "night", "office")
	want("bob", "in", "by-name", "office", "night")
	want("o,neil", "rejected")
	if err := s.RemoveFromGroup("ops", "ada"); err != nil {
		t.Fatal(err)
	}
	want("ada", "rejected")
	if err := s.AddToGroup("ops", "o,neil"); err != nil {
		t.Fatal(err)
	}
	want("o,neil", "in", "night")
}

func TestDirectory_SiteGroupsAndEmail(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	for _, test := range []struct {
		selected, want   []string
		attribute, email string
	}{
		{},
		{[]string{auth.AllGroups}, []string{"ops", "staff"}, "mail", "ada@example.org"},
		{[]string{"OPS", "named", "cn=staff,ou=users," + slapdtest.BaseDN}, []string{"ops"}, "uid", ""},
	} {
		c := openLDAP(t, s)
		c.SiteGroups, c.EmailAttribute = test.selected, test.attribute
		g, err := newDirectory(t, c).Authenticate(t.Context(), "ada", "ada"+slapdtest.Password)
		if err != nil || !slices.Equal(g.Info.Groups, test.want) || g.Info.Email != test.email ||
			g.ValidFor != c.ConfirmationLifetime {
			t.Errorf("%q: got %+v, %v", test, g, err)
		}
	}
}

// After a restart, logins succeed immediately, although all pooled connections are dead.
func TestDirectory_OutageIsNotRejection(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	d := newDirectory(t, openLDAP(t, s))
	login := func() string {
		_, err := d.Authenticate(t.Context(), "ada", "ada"+slapdtest.Password)
		return outcome(err)
	}
	if got := login(); got != "in" {
		t.Fatalf("got %s, want in", got)
	}
	s.Stop()
	if got := login(); got != "unknown" {
		t.Errorf("without a server: got %s, want unknown", got)
	}
	if err := s.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := login(); got != "in" {
		t.Errorf("with the server back: got %s, want in", got)
	}
	s.Stop()
	if err := s.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := login(); got != "in" {
		t.Errorf("over a connection that died unseen: got %s, want in", got)
	}
}

func TestDirectory_FailsOver(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	silent := silentServer(t)
	c := openLDAP(t, s)
	c.Servers = []string{"ldaps://127.0.0.1:1", "ldaps://" + silent, s.URLTLS()}
	c.Timeout = 8 * time.Second
	d := newDirectory(t, c)
	for range 2 {
		if _, err := d.Authenticate(t.Context(), "ada", "ada"+slapdtest.Password); err != nil {
			t.Errorf("got %v", err)
		}
	}
}

// The server accepts connections but serves no requests.
func TestDirectory_SkipsHungOrBusyServer(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	for name, first := range map[string]string{
		"hangs": "ldap://" + silentServer(t),
		"busy": fakeDirectory(t,
			func(byte, string) [][]byte { return [][]byte{ldapResult(bindResponse, ldap.LDAPResultBusy)} }),
		"is broken": fakeDirectory(t,
			func(byte, string) [][]byte { return [][]byte{ldapResult(bindResponse, ldap.LDAPResultOther)} }),
		"ends": fakeDirectory(t, func(byte, string) [][]byte {
			return [][]byte{ldapResult(bindResponse,
				ldap.LDAPResultUnavailable)}
		}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := openLDAP(t, s)
			c.Servers, c.Insecure, c.Timeout = []string{first, s.URL()}, true, 8*time.Second
			d := newDirectory(t, c)
			for range 2 {
				if _, err := d.Authenticate(t.Context(), "ada", "ada"+slapdtest.Password); err != nil {
					t.Errorf("got %v", err)
				}
			}
			if _, err := d.Authenticate(t.Context(), "ada", "wrong"); outcome(err) != "rejected" {
				t.Errorf("a wrong password: got %s (%v)", outcome(err), err)
			}
		})
	}
}

// The first server has received the password, although the last error is that of a connection.
func TestDirectory_ReportsTimeoutOfPooledConnection(t *testing.T) {
	t.Parallel()
	var isDown atomic.Bool
	url := fakeDirectory(t, func(byte, string) [][]byte {
		if isDown.Load() {
			return nil
		}
		return [][]byte{ldapResult(bindResponse, ldap.LDAPResultInvalidCredentials)}
	})
	c := auth.DefaultDirectoryConfig(auth.OpenLDAP)
	c.Servers, c.Insecure, c.Timeout = []string{url, url}, true, 8*time.Second
	c.UserPattern, c.BaseDN = slapdtest.UserPattern, slapdtest.BaseDN
	c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if isDown.Load() {
			return nil, errors.New("connection refused")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	d := newDirectory(t, c)
	for _, want := range []error{auth.ErrRejected, auth.ErrTimedOut} {
		if _, err := d.Authenticate(t.Context(), "ada", "a guess"); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		isDown.Store(true)
	}
}

// The pool still holds connections to the frozen server.
func TestDirectory_SkipsFrozenServer(t *testing.T) {
	t.Parallel()
	one, two := startSlapd(t), startSlapd(t)
	c := openLDAP(t, one)
	c.Servers, c.Insecure, c.Timeout = []string{one.URL(), two.URL()}, true, 8*time.Second
	d := newDirectory(t, c)
	login := func() error {
		_, err := d.Authenticate(t.Context(), "ada", "ada"+slapdtest.Password)
		return err
	}
	if err := login(); err != nil {
		t.Fatal(err)
	}
	if err := testutil.Pause(one.Process()); err != nil {
		t.Fatal(err)
	}
	if err := login(); err != nil {
		t.Errorf("got %v", err)
	}
}

// With {user}@domain, another user's principal name may match an account name.
func TestDirectory_VerifiesPrincipalName(t *testing.T) {
	t.Parallel()
	for bound, want := range map[string]string{
		`u:CORP\Ada`: "in", `u:CORP\mallory`: "rejected", `u:OTHER\ada`: "rejected", "": "unknown", "u:S-1-5-21-1-2-3-500": "unknown",
	} {
		c := auth.DefaultDirectoryConfig(auth.Microsoft)
		c.Servers, c.Insecure, c.BaseDN, c.Domain, c.UserPattern = []string{
			fakeDomain(t, bound),
		}, true, slapdtest.BaseDN, "CORP", "{user}@example.org"
		c.GroupPolicies = []auth.GroupPolicy{{"staff", "office"}, {"outer", "night"}}
		g, err := newDirectory(t, c).Authenticate(t.Context(), `corp\ada`, "right")
		if outcome(err) != want {
			t.Errorf("bound as %q: got %s (%v), want %s", bound, outcome(err), err, want)
		}
		if err == nil && !slices.Equal(g.Policies, []string{"office"}) {
			t.Errorf("got the policies %q", g.Policies)
		}
	}
}

// Nested groups count only if enabled.
func TestDirectory_NestedGroups(t *testing.T) {
	t.Parallel()
	for nested, want := range map[bool][]string{false: {"office"}, true: {"night", "office"}} {
		c := auth.DefaultDirectoryConfig(auth.Microsoft)
		c.Servers, c.Insecure, c.BaseDN, c.Domain, c.NestedGroups = []string{
			fakeDomain(t, ""),
		}, true, slapdtest.BaseDN, "CORP", nested
		c.GroupPolicies = []auth.GroupPolicy{{"outer", "night"}, {"staff", "office"}}
		g, err := newDirectory(t, c).Authenticate(t.Context(), `corp\ada`, "right")
		if err != nil || !slices.Equal(g.Policies, want) {
			t.Errorf("nested %v: got the policies %q (%v), want %q", nested, g.Policies, err, want)
		}
	}
}

func TestDirectory_LimitsResponsesAboutEachUser(t *testing.T) {
	t.Parallel()
	var searches atomic.Int32
	server := fakeDirectory(t, func(operation byte, request string) [][]byte {
		if operation == bindRequest {
			return [][]byte{ldapResult(bindResponse, ldap.LDAPResultSuccess)}
		}
		attributes := map[string]string{"sAMAccountName": "Ada", "info": strings.Repeat("x", 60_000)}
		found := [][]byte{entry("cn=ada,"+slapdtest.BaseDN, attributes)}
		if strings.Contains(request, "large") {
			searches.Add(1)
			found = slices.Repeat(found, 10)
		}
		return append(found, ldapResult(searchDone, ldap.LDAPResultSuccess))
	})
	c := auth.DefaultDirectoryConfig(auth.Microsoft)
	c.Servers, c.Insecure, c.BaseDN, c.Domain = []string{server, server}, true, slapdtest.BaseDN, "CORP"
	c.MaxConnections, c.Timeout = 1, time.Minute
	d := newDirectory(t, c)
	_, err := d.Authenticate(t.Context(), `corp\large`, "right")
	if session.CodeOf(err) != session.CodeTooLarge || !strings.Contains(err.Error(), "512 KiB") || searches.Load() != 1 {
		t.Errorf("got %v after %d searches, want the limit after one", err, searches.Load())
	}
	for range 10 { // together, they exceed the limit
		if _, err := d.Authenticate(t.Context(), `corp\ada`, "right"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDirectory_LimitsElementsAboutEachUser(t *testing.T) {
	t.Parallel()
	server := fakeDirectory(t, func(operation byte, request string) [][]byte {
		if operation == bindRequest {
			return [][]byte{ldapResult(bindResponse, ldap.LDAPResultSuccess)}
		}
		values := 6000
		if strings.Contains(request, "many") {
			values = 10_000
		}
		name := tlv(0x30, tlv(0x04, []byte("sAMAccountName")), tlv(0x31, tlv(0x04, []byte("Ada"))))
		info := tlv(0x30, tlv(0x04, []byte("info")), tlv(0x31, slices.Repeat([][]byte{tlv(0x04, []byte("x"))}, values)...))
		found := tlv(searchEntry, tlv(0x04, []byte("cn=ada,"+slapdtest.BaseDN)), tlv(0x30, name, info))
		return [][]byte{found, ldapResult(searchDone, ldap.LDAPResultSuccess)}
	})
	c := auth.DefaultDirectoryConfig(auth.Microsoft)
	c.Servers, c.Insecure, c.BaseDN, c.Domain = []string{server}, true, slapdtest.BaseDN, "CORP"
	c.MaxConnections, c.Timeout = 1, time.Minute
	d := newDirectory(t, c)
	if _, err := d.Authenticate(t.Context(), `corp\many`, "right"); session.CodeOf(err) != session.CodeTooLarge {
		t.Errorf("got %v, want %s", err, session.CodeTooLarge)
	}
	for range 3 { // together, they exceed the limit
		if _, err := d.Authenticate(t.Context(), `corp\ada`, "right"); err != nil {
			t.Fatal(err)
		}
	}
}

// fakeDomain serves a domain with one user in a nested group, and reports bound as the authorization identity.
func fakeDomain(t *testing.T, bound string) string {
	t.Helper()
	return fakeDirectory(t, func(operation byte, request string) [][]byte {
		switch {
		case operation == bindRequest:
			return [][]byte{ldapResult(bindResponse, ldap.LDAPResultSuccess)}
		case operation == extendedRequest:
			return [][]byte{ldapResult(extendedResponse, ldap.LDAPResultSuccess, tlv(0x8b, []byte(bound)))}
		case strings.Contains(request, "1.2.840.113556.1.4.1941"):
			return [][]byte{
				entry(
					"cn=outer,"+slapdtest.BaseDN,
					nil,
				), entry("cn=staff,"+slapdtest.BaseDN, nil), ldapResult(searchDone, ldap.LDAPResultSuccess),
			}
		}
		return [][]byte{
			entry(
				"cn=ada,"+slapdtest.BaseDN,
				map[string]string{"sAMAccountName": "Ada", "memberOf": "cn=staff," + slapdtest.BaseDN},
			),
			ldapResult(searchDone, ldap.LDAPResultSuccess),
		}
	})
}

// silentServer accepts connections and never responds.
func silentServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { c.Close() })
		}
	}()
	return l.Addr().String()
}

// No stage of a login outlasts the timeout or the caller's context.
func TestDirectory_Timeout(t *testing.T) {
	t.Parallel()
	// a busy machine returns late; a broken timeout never returns
	const timeout, late = 300 * time.Millisecond, testTimeout
	stopped := startSlapd(t)
	warm := openLDAP(t, stopped)
	warm.Timeout = timeout
	warm.MaxConnections = 1 // or a login that times out could leave a second slot, without a connection
	frozen := newDirectory(t, warm)
	testutil.Eventually(t, "a connection in the pool", func() bool {
		begin := time.Now()
		_, err := frozen.Authenticate(t.Context(), "ada", "ada"+slapdtest.Password)
		return err == nil && time.Since(begin) < timeout // a login that succeeds at its deadline closes the connection
	})
	if err := testutil.Pause(stopped.Process()); err != nil {
		t.Fatal(err)
	}
	silent := func(c auth.DirectoryConfig, scheme string) func() *auth.Directory {
		c.Servers, c.Timeout = []string{scheme + silentServer(t)}, timeout
		return func() *auth.Directory { return newDirectory(t, c) }
	}
	insecure := openLDAP(t, stopped)
	insecure.Insecure, insecure.Timeout = true, timeout
	ignoresBinds := insecure
	ignoresBinds.Servers = []string{fakeDirectory(t, func(byte, string) [][]byte { return nil })}
	for name, open := range map[string]func() *auth.Directory{
		"in the TLS handshake": silent(openLDAP(t, stopped), "ldaps://"),
		"in StartTLS":          silent(openLDAP(t, stopped), "ldap://"),
		"without TLS":          silent(insecure, "ldap://"),
		"in the bind":          func() *auth.Directory { return newDirectory(t, ignoresBinds) },
		"on a kept connection": func() *auth.Directory { return frozen },
	} {
		var (
			d     *auth.Directory
			begin time.Time
			err   error
		)
		testutil.Eventually(t, "a login that gets past its dial", func() bool { // which a busy machine can time out
			d = open()
			begin = time.Now()
			_, err = d.Authenticate(t.Context(), "ada", "ada"+slapdtest.Password)
			if name == "in the bind" {
				return !strings.Contains(fmt.Sprint(err), "connect:")
			}
			return err == nil || !strings.Contains(err.Error(), "dial tcp")
		})
		if took := time.Since(begin); outcome(err) != "unknown" || took > late {
			t.Errorf("%s: got %s (%v) after %v", name, outcome(err), err, took)
		}
		if wasSent := !strings.Contains(name, "TLS"); errors.Is(err, auth.ErrTimedOut) != wasSent {
			t.Errorf("%s: got %v, want ErrTimedOut only if the password was sent", name, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := d.Authenticate(ctx, "ada", "x"); outcome(err) != "unknown" {
			t.Errorf("%s, caller gone: got %s (%v)", name, outcome(err), err)
		}
	}
}

// Many logins of many users share few connections, and each is authenticated as its own user.
func TestDirectory_ReusesConnections(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	c := openLDAP(t, s)
	c.MaxConnections = 2
	c.GroupPolicies = []auth.GroupPolicy{{"ops", "night"}}
	var dialled atomic.Int32
	c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		dialled.Add(1)
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	d := newDirectory(t, c)
	var logins sync.WaitGroup
	for range 20 {
		logins.Go(func() {
			for _, l := range []struct {
				user, password, want string
				policies             int
			}{
				{"ada", "ada" + slapdtest.Password, "in", 1}, {"bob", "bob" + slapdtest.Password, "in", 0}, {"ada", "wrong",
					"rejected", 0},
			} {
				g, err := d.Authenticate(t.Context(), l.user, l.password)
				if outcome(err) != l.want || len(g.Policies) != l.policies {
					t.Errorf("%s: got %s (%v) with %q", l.user, outcome(err), err, g.Policies)
				}
			}
		})
	}
	logins.Wait()
	if n := dialled.Load(); n > 2 {
		t.Errorf("60 logins used %d connections, 2 are allowed and none broke", n)
	}
}

// Active Directory expects DOMAIN\user as the bind name.
func TestDirectory_MicrosoftBindName(t *testing.T) {
	t.Parallel()
	received := make(chan string, 1)
	server := fakeDirectory(t, func(_ byte, request string) [][]byte {
		received <- request
		return [][]byte{ldapResult(bindResponse, ldap.LDAPResultBusy)}
	})
	c := auth.DefaultDirectoryConfig(auth.Microsoft)
	c.Servers, c.Insecure, c.BaseDN, c.Domain = []string{server}, true, slapdtest.BaseDN, "CORP"
	if _, err := newDirectory(t, c).Authenticate(t.Context(), `corp\ada`, "secret of ada"); outcome(err) != "unknown" {
		t.Errorf("a busy server: got %s (%v)", outcome(err), err)
	}
	if got := <-received; !strings.Contains(got, `CORP\ada`) || !strings.Contains(got, "secret of ada") {
		t.Errorf("the server received %q", got)
	}
}

func TestNewDirectory_RejectsInvalidConfig(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*auth.DirectoryConfig){
		"no server":              func(c *auth.DirectoryConfig) { c.Servers = nil },
		"no scheme":              func(c *auth.DirectoryConfig) { c.Servers = []string{"ldap.example.org"} },
		"another scheme":         func(c *auth.DirectoryConfig) { c.Servers = []string{"https://ldap.example.org"} },
		"a path":                 func(c *auth.DirectoryConfig) { c.Servers = []string{"ldaps://ldap.example.org/dc=org"} },
		"no place for the user":  func(c *auth.DirectoryConfig) { c.UserPattern = "uid=ada,dc=example" },
		"two places":             func(c *auth.DirectoryConfig) { c.UserPattern = "uid={user},ou={user}" },
		"user not first":         func(c *auth.DirectoryConfig) { c.UserPattern = "ou=users,uid={user}" },
		"part of a value":        func(c *auth.DirectoryConfig) { c.UserPattern = "uid=x{user},dc=example" },
		"no base":                func(c *auth.DirectoryConfig) { c.BaseDN = "" },
		"a base that is none":    func(c *auth.DirectoryConfig) { c.BaseDN = "example" },
		"a group without a name": func(c *auth.DirectoryConfig) { c.AllowedGroups = []string{""} },
		"a group that is no DN":  func(c *auth.DirectoryConfig) { c.GroupPolicies = []auth.GroupPolicy{{"=,", "p"}} },
		"no role":                func(c *auth.DirectoryConfig) { c.GroupRoles = []auth.GroupRole{{"ops", "root"}} },
		"no domain":              func(c *auth.DirectoryConfig) { c.Kind = auth.Microsoft },
		"too long a domain":      func(c *auth.DirectoryConfig) { c.Kind, c.Domain = auth.Microsoft, "ABCDEFGHIJKLMNOP" },
		"an unknown kind":        func(c *auth.DirectoryConfig) { c.Kind = "ad" },
		"invalid policy name":    func(c *auth.DirectoryConfig) { c.GroupPolicies = []auth.GroupPolicy{{"ops", "no name"}} },
		"nested groups":          func(c *auth.DirectoryConfig) { c.NestedGroups = true },
		"no time":                func(c *auth.DirectoryConfig) { c.Timeout = 0 },
	} {
		c := auth.DefaultDirectoryConfig(auth.OpenLDAP)
		c.Servers, c.UserPattern, c.BaseDN = []string{"ldaps://ldap.example.org"}, "uid=%s,dc=example", "dc=example"
		if _, err := auth.NewDirectory(c); err != nil {
			t.Fatalf("the good one: %v", err)
		}
		change(&c)
		var e *session.Error
		if _, err := auth.NewDirectory(c); !errors.As(err, &e) || e.Code != session.CodeInvalid || e.Field == "" {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
