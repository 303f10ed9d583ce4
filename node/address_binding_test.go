package node_test

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// logLines collects log output.
type logLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Under a strict policy, a key at another address fails like an unknown key on every route and does not keep the
// session alive. Under log it is only recorded. Both are counted, and logged without the key.
func TestAddressBinding(t *testing.T) {
	t.Parallel()
	registry, lines := prometheus.NewRegistry(), &logLines{}
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Registerer, config.Logger = registry, slog.New(slog.NewTextHandler(lines, nil))
	})
	c.freeze() // each second allows one more line
	ctx, n, app := t.Context(), c.nodes[0], c.service(0)
	off, zero := session.BindLog, time.Duration(0)
	c.policy(0, "noted", session.PolicyChange{BindAddress: &off})
	c.policy(0, "bound", session.PolicyChange{BindAddress: ptr(session.BindStrict), TouchWindow: &zero})
	home, away := netip.MustParseAddr("198.51.100.4"), netip.MustParseAddr("203.0.113.9")
	login := func(policy string, from netip.Addr) (session.IssuedSession, error) {
		return n.Login(ctx, app, session.Login{User: "ada", Trusted: true, Policy: policy, ClientAddress: from})
	}
	for _, none := range []netip.Addr{{}, netip.IPv6Unspecified(), netip.IPv4Unspecified()} {
		if _, err := login("bound", none); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("a login without an address (%v) under a strict policy: %v, want invalid_request", none, err)
		}
	}
	bound, err := login("bound", home)
	if err != nil {
		t.Fatal(err)
	}
	noted, err := login("noted", home)
	if err != nil {
		t.Fatal(err)
	}
	unknown, err := session.NewKey(zeros{})
	if err != nil {
		t.Fatal(err)
	}
	c.advance(time.Minute)
	app = c.service(0)
	for _, address := range []netip.Addr{away, {}, home} {
		for what, request := range map[string]func(contract.Call) error{
			"check": func(call contract.Call) error { _, err := n.Peek(ctx, call); return err },
			"touch": func(call contract.Call) error { _, err := n.Touch(ctx, call); return err },
			"patch": func(call contract.Call) error {
				_, err := n.PatchAttributes(ctx, call, session.AttributePatch{}, nil)
				return err
			},
			"list": func(call contract.Call) error {
				call.Subject = nil
				_, err := n.ListSessions(ctx, call, session.Filter{User: "ada"}, session.PageRequest{})
				return err
			},
			"revoke": func(call contract.Call) error {
				call.Subject = nil
				_, err := n.RevokeUserSessions(ctx, call, "ada", session.UserSessionFilter{Permanent: true})
				return err
			},
		} {
			for _, byService := range []bool{false, true} {
				call := func(key session.Key) contract.Call {
					if !byService {
						return contract.Call{Key: key, Address: address}
					}
					c := app
					c.Subject = &session.PresentedKey{Key: key, Address: address}
					return c
				}
				if (byService && (what == "list" || what == "revoke")) || (!byService && what == "patch") {
					continue
				}
				got, other := request(call(bound.Key)), request(call(unknown))
				sameAsUnknownKey := func() bool { return got != nil && got.Error() == other.Error() }
				if (address == home && got != nil) || (address != home && !sameAsUnknownKey()) {
					t.Errorf("%s at %v, by service %v: %v; of an unknown key: %v", what, address, byService, got, other)
				}
				if err := request(call(noted.Key)); err != nil {
					t.Errorf("%s at %v under log: %v", what, address, err)
				}
			}
		}
	}
	wantMismatches(t, registry)
	text := lines.String()
	if !strings.Contains(text, "another address") || !strings.Contains(text, "address=203.0.113.9") {
		t.Errorf("the mismatch was not logged:\n%s", text)
	}
	if strings.Contains(text, bound.Key.Reveal()) || strings.Contains(text, noted.Key.Reveal()) {
		t.Error("the log has a key")
	}
	if count := strings.Count(text, "another address"); count > 5 {
		t.Errorf("%d lines in a short time: a key holder can flood the log", count)
	}
	// A client owns its whole IPv6 /64 and changes its address within it hourly.
	mobile, err := login("bound", netip.MustParseAddr("2001:db8::1"))
	if err != nil {
		t.Fatal(err)
	}
	for text, code := range map[string]session.Code{"2001:db8::2": "", "2001:db8:0:1::1": session.CodeUnauthenticated} {
		if _, err := n.Peek(ctx, contract.Call{Key: mobile.Key, Address: netip.MustParseAddr(text)}); session.CodeOf(
			err,
		) != code {
			t.Errorf("a check at %s: %v, want %q", text, err, code)
		}
	}
	// A logout is reported as successful, so it must take effect from any address.
	if _, err := n.Logout(ctx, contract.Call{Key: bound.Key, Address: away}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Peek(ctx, contract.Call{Key: bound.Key, Address: home}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("after a logout from elsewhere: %v, want unauthenticated", err)
	}
}

// zeros is a fixed source for an unknown key.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func wantMismatches(t *testing.T, registry *prometheus.Registry) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]float64{}
	for _, f := range families {
		if f.GetName() != "hydrastore_address_mismatches_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			counts[m.GetLabel()[0].GetValue()] += m.GetCounter().GetValue()
		}
	}
	if counts["log"] == 0 || counts["strict"] == 0 {
		t.Errorf("counted %v, want some of each", counts)
	}
}
