package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// attributesAt returns a session's attributes as seen by node i.
func (c *testCluster) attributesAt(i int, k session.Key) string {
	c.t.Helper()
	got, err := c.nodes[i].Peek(c.t.Context(), with(k))
	if err != nil {
		c.t.Fatalf("node %d: %v", i+1, err)
	}
	return fmt.Sprintf("%s", got.Attributes)
}

// Each node has its own local attributes. They never enter the log and are dropped with their session.
func TestLocalAttributes_StayOnTheirNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx, app := t.Context(), c.service(0)
	local, bearer := session.AttributesLocal, session.WriteByBearer
	c.policy(0, "desk", session.PolicyChange{Attributes: &local, IdleTimeout: ptr(time.Hour)})
	c.policy(0, "open", session.PolicyChange{Attributes: &local, AttributesWrite: &bearer})
	const secret = "no-other-node-may-see-it-3307"
	made, err := c.nodes[1].Login(
		ctx,
		app,
		session.Login{
			User:       "ada",
			Trusted:    true,
			Policy:     "desk",
			Attributes: session.Attributes{"note": []byte(`"` + secret + `"`)},
		},
	)
	if err != nil || len(made.Attributes) != 1 {
		t.Fatalf("login: %s, %v", made.Attributes, err)
	}
	patch := func(i int, call contract.Call, p session.AttributePatch) (session.CheckResult, error) {
		return c.nodes[i].PatchAttributes(ctx, call, p, nil)
	}
	if got, err := patch(1, subject(app, made.Key), session.AttributePatch{"cart": []byte("[1, 2]"),
		"gone": []byte("null")}); err != nil ||
		len(got.Attributes) != 2 {
		t.Fatalf("patch: %s, %v", got.Attributes, err)
	}
	if _, err := patch(2, subject(app, made.Key), session.AttributePatch{"cart": []byte("[3]")}); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"map[]", `map[cart:[1,2] note:"` + secret + `"]`, "map[cart:[3]]"} {
		if got := c.attributesAt(i, made.Key); got != want {
			t.Errorf("node %d has %s, want %s", i+1, got, want)
		}
	}
	byID, err := c.nodes[1].GetSession(ctx, c.admin(1), made.ID)
	if err != nil || len(byID.Attributes) != 2 {
		t.Errorf("by its id: %s, %v", byID.Attributes, err)
	}

	// Rejected patches and permissions.
	version := uint64(3)
	var e *session.Error
	if _, err := c.nodes[1].PatchAttributes(ctx, subject(app, made.Key), session.AttributePatch{"a": []byte("1")},
		&version); !errors.As(
		err,
		&e,
	) ||
		e.Code != session.CodeInvalid ||
		e.Field != "If-Match" {
		t.Errorf("If-Match: %v", err)
	}
	if _, err := patch(1, with(made.Key), session.AttributePatch{"a": []byte("1")}); session.CodeOf(
		err,
	) != session.CodeForbidden {
		t.Errorf("the bearer under attributes_write service: %v", err)
	}
	if _, err := patch(1, with(c.trustedLogin(app, 1, "open").Key), session.AttributePatch{"a": []byte("1")}); err != nil {
		t.Errorf("the bearer under attributes_write bearer: %v", err)
	}
	if _, err := patch(1, subject(app, made.Key), session.AttributePatch{"a": []byte(`"` + strings.Repeat("x", contract.DefaultAttributeBytes) + `"`)}); session.CodeOf(
		err,
	) != session.CodeTooLarge {
		t.Errorf("a large value: %v", err)
	}
	for n := range 5 {
		_, err = patch(
			1,
			subject(app, made.Key),
			session.AttributePatch{fmt.Sprint(n): []byte(`"` + strings.Repeat("x", 4000) + `"`)},
		)
	}
	if session.CodeOf(err) != session.CodeTooLarge {
		t.Errorf("twenty kilobytes: %v", err)
	}

	// A login that replaces the session inherits this node's attributes. A rotation changes nothing.
	over, err := c.nodes[2].Login(
		ctx,
		subject(app, made.Key),
		session.Login{User: "ada", Trusted: true, Policy: "desk", Attributes: session.Attributes{"b": []byte("2")}},
	)
	if got := fmt.Sprintf("%s", over.Attributes); err != nil || got != "map[b:2 cart:[3]]" {
		t.Errorf("a replacing login: %s, %v", got, err)
	}
	rotated, err := c.nodes[2].Rotate(ctx, with(over.Key))
	if got := fmt.Sprintf("%s", rotated.Attributes); err != nil || got != "map[b:2 cart:[3]]" {
		t.Errorf("rotated: %s, %v", got, err)
	}
	for i, n := range c.nodes {
		want := map[int]int{1: 1, 2: 1}[i] // the bearer's and the last session's
		testutil.Eventually(t, fmt.Sprintf("node %d to forget what has ended", i+1), func() error {
			if got := n.LocalAttributes(); got != want {
				return fmt.Errorf("it has attributes of %d sessions, want %d", got, want)
			}
			return nil
		})
	}

	// None of it was written to any disk.
	for i := range c.nodes {
		c.stop(i)
		if where := findInDir(t, c.dirs[i], secret); where != "" {
			t.Errorf("%s holds a local attribute", where)
		}
	}
}

// A node that knows neither the policy nor the session does not send their attributes to the log, where they would be
// rejected but stay on disk.
func TestLocalAttributes_LaggingNodeDoesNotLogThem(t *testing.T) {
	t.Parallel()
	var holds [3]atomic.Pointer[chan struct{}]
	c := startCluster(t, 3, func(i int, config *node.Config) {
		config.Cluster.Faults.Apply = func() {
			if released := holds[i].Load(); released != nil {
				<-*released
			}
		}
	})
	app := c.service(0)
	lead := c.leader()
	late := (lead + 1) % 3
	if _, err := c.nodes[late].Peek(t.Context(), app); err != nil { // from here on it knows the service
		t.Fatal(err)
	}
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	holds[late].Store(&released)
	c.policy(lead, "desk", session.PolicyChange{Attributes: ptr(session.AttributesLocal)})
	made := c.trustedLogin(app, lead, "desk")

	const secret = "no-other-node-may-see-it-8812"
	attributes := map[string]json.RawMessage{"note": []byte(`"` + secret + `"`)}
	for what, request := range map[string]func(ctx context.Context) error{
		"a login": func(ctx context.Context) error {
			_, err := c.nodes[late].Login(ctx, app, session.Login{User: "ada", Trusted: true, Policy: "desk",
				Attributes: attributes})
			return err
		},
		"a patch": func(ctx context.Context) error {
			_, err := c.nodes[late].PatchAttributes(ctx, subject(app, made.Key), attributes, nil)
			return err
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond) // long enough to send it
		if err := request(ctx); session.CodeOf(err) != session.CodeNoQuorum &&
			session.CodeOf(err) != session.CodeUnavailable {
			t.Errorf("%s at a node that cannot know: %v, want that nothing was changed", what, err)
		}
		cancel()
	}
	release()
	for i := range c.nodes {
		c.stop(i)
		if where := findInDir(t, c.dirs[i], secret); where != "" {
			t.Errorf("%s holds a local attribute", where)
		}
	}
}

// A login neither inherits from nor replaces a session that is bound to another address.
func TestLocalAttributes_NotCarriedAcrossAddresses(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	app := c.service(0)
	c.policy(
		0,
		"desk",
		session.PolicyChange{Attributes: ptr(session.AttributesLocal), BindAddress: ptr(session.BindStrict)},
	)
	login := func(call contract.Call, address string, first session.Attributes) session.IssuedSession {
		t.Helper()
		issued, err := c.nodes[0].Login(t.Context(), call, session.Login{
			User: "bob", Trusted: true, Policy: "desk", ClientAddress: netip.MustParseAddr(address), Attributes: first})
		if err != nil {
			t.Fatal(err)
		}
		return issued
	}
	first := login(app, "192.0.2.7", values("cart", "1"))
	over := app
	over.Subject = &session.PresentedKey{Key: first.Key, Address: netip.MustParseAddr("192.0.2.8")}
	for want, address := range []string{"192.0.2.8", "192.0.2.7"} {
		if issued := login(over, address, nil); len(issued.Attributes) != want {
			t.Errorf("at %s: %s, want %d of them", address, issued.Attributes, want)
		}
	}
}

// Local attributes are dropped however their session ends.
func TestLocalAttributes_DroppedWithSession(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx, app, admin := t.Context(), c.service(0), c.admin(0)
	c.policy(0, "desk", session.PolicyChange{Attributes: ptr(session.AttributesLocal), IdleTimeout: ptr(time.Hour)})
	holds := func(want int) {
		t.Helper()
		testutil.Eventually(t, fmt.Sprintf("%d sessions with local attributes", want), func() error {
			if got := c.nodes[1].LocalAttributes(); got != want {
				return fmt.Errorf("there are %d", got)
			}
			return nil
		})
	}
	for name, end := range map[string]func(s session.IssuedSession) error{
		"logout": func(s session.IssuedSession) error { _, err := c.nodes[0].Logout(ctx, with(s.Key)); return err },
		"revocation": func(s session.IssuedSession) error {
			_, err := c.nodes[2].RevokeSession(ctx, admin, s.ID)
			return err
		},
		"revocation of all": func(s session.IssuedSession) error {
			_, err := c.nodes[2].RevokeUserSessions(ctx, admin, "ada", session.UserSessionFilter{})
			return err
		},
		"expiry": func(session.IssuedSession) error { c.advance(2 * time.Hour); return nil },
	} {
		if name == "expiry" {
			admin = c.admin(0)
		}
		s, err := c.nodes[1].Login(
			ctx,
			c.service(0),
			session.Login{User: "ada", Trusted: true, Policy: "desk", Attributes: session.Attributes{"a": []byte("1")}},
		)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		holds(1)
		if err := end(s); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		holds(0)
		admin = c.admin(0)
	}
	_, err := c.nodes[1].Login(
		ctx,
		app,
		session.Login{User: "ada", Trusted: true, Policy: "missing", Attributes: session.Attributes{"a": []byte("1")}},
	)
	if err == nil {
		t.Error("logged in under no policy")
	}
	holds(0)
}

// Once a change of the policy's attribute storage is acknowledged, every node patches and reads only the new storage.
func TestLocalAttributes_PolicyChangeAppliesAtOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx, app := t.Context(), c.service(0)
	c.policy(0, "web", session.PolicyChange{IdleTimeout: ptr(time.Hour)})
	s := c.trustedLogin(app, 0, "web")
	for round := range 12 {
		place := []session.AttributesLocation{session.AttributesShared, session.AttributesLocal}[round%2]
		if _, err := c.nodes[round%3].PatchPolicy(ctx, contract.Call{Operator: true}, "web",
			session.PolicyChange{Attributes: &place}); err != nil {
			t.Fatal(err)
		}
		at, value := (round+1)%3, fmt.Sprint(round)
		if _, err := c.nodes[at].PatchAttributes(ctx, subject(app, s.Key),
			session.AttributePatch{string(place): []byte(value)}, nil); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		for i := range c.nodes {
			got, want := c.attributesAt(i, s.Key), fmt.Sprintf("map[%s:%s]", place, value)
			if place == session.AttributesLocal && i != at {
				continue // it has those of an earlier round, or none
			}
			if got != want {
				t.Errorf("round %d, node %d: %s, want %s", round, i+1, got, want)
			}
		}
		made, err := c.nodes[(round+2)%3].Login(
			ctx,
			app,
			session.Login{User: "bob", Trusted: true, Policy: "web", Attributes: session.Attributes{"a": []byte("1")}},
		)
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		shown := 0
		for i := range c.nodes {
			if c.attributesAt(i, made.Key) == "map[a:1]" {
				shown++
			}
		}
		if want := map[session.AttributesLocation]int{session.AttributesShared: 3,
			session.AttributesLocal: 1}[place]; shown != want {
			t.Errorf("round %d: %d nodes return the login's attributes, want %d", round, shown, want)
		}
	}
}

func TestLocalAttributes_ServiceLeavesRoomForOtherPolicies(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Limits.LocalAttributeBytes = 256 << 10 })
	service := c.service(0)
	attributes := session.Attributes{"a": []byte(`"` + strings.Repeat("x", 3000) + `"`)}
	logins := 0
	login := func(policy string) error {
		logins++
		_, err := c.nodes[0].Login(t.Context(), service,
			session.Login{User: fmt.Sprint("user", logins), Trusted: true, Policy: policy, Attributes: attributes})
		return err
	}
	for _, policy := range []string{"desk", "shop"} {
		c.policy(0, policy, session.PolicyChange{Attributes: ptr(session.AttributesLocal)})
	}
	var err error
	for err == nil {
		err = login("desk")
	}
	if session.CodeOf(err) != session.CodeOverloaded || !strings.Contains(err.Error(), "policy desk") {
		t.Errorf("got %v, want an error that names the policy", err)
	}
	for range 10 {
		if err := login("shop"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLocalAttributes_BoundedAndNeverSealed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		config.Limits.LocalAttributeBytes = 3000
		config.Sealing = sealingWith(firstPassphrase)
	})
	ctx, app := t.Context(), c.service(0)
	c.policy(0, "desk", session.PolicyChange{Attributes: ptr(session.AttributesLocal)})
	first := c.trustedLogin(app, 1, "desk")
	fill := func(k session.Key, bytes int) error {
		_, err := c.nodes[1].PatchAttributes(
			ctx,
			subject(app, k),
			session.AttributePatch{"a": []byte(`"` + strings.Repeat("x", bytes) + `"`)},
			nil,
		)
		return err
	}
	if err := fill(first.Key, 2000); err != nil {
		t.Fatal(err)
	}
	second := c.trustedLogin(app, 1, "desk")
	if err := fill(second.Key, 1000); session.CodeOf(err) != session.CodeOverloaded {
		t.Errorf("a full node: %v", err)
	}
	many := session.Login{
		User:       "ada",
		Trusted:    true,
		Policy:     "desk",
		Attributes: session.Attributes{"a": []byte(`"` + strings.Repeat("x", 1000) + `"`)},
	}
	if _, err := c.nodes[1].Login(ctx, app, many); session.CodeOf(err) != session.CodeOverloaded {
		t.Errorf("a login at a full node: %v", err)
	}
	if err := fill(first.Key, 100); err != nil {
		t.Errorf("less instead of more: %v", err)
	}
	if err := fill(second.Key, 1000); err != nil {
		t.Errorf("with room again: %v", err)
	}
	sealed := session.Login{User: "ada", Trusted: true, Policy: "desk", Sealed: session.Attributes{"s": []byte("1")}}
	if _, err := c.nodes[1].Login(ctx, app, sealed); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("sealed at login: %v", err)
	}
	if _, err := c.nodes[1].SealAttributes(ctx, subject(app, second.Key), session.AttributePatch{"s": []byte("1")},
		nil); session.CodeOf(
		err,
	) != session.CodeInvalid {
		t.Errorf("sealed by a patch: %v", err)
	}
}

// A node that catches up by snapshot sees no removals, only the remaining sessions.
func TestLocalAttributes_PrunedAfterSnapshot(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		config.Cluster.SnapshotCommands, config.Cluster.TrailingBytes = 20, 1
	})
	ctx, app := t.Context(), c.service(0)
	c.policy(0, "desk", session.PolicyChange{Attributes: ptr(session.AttributesLocal)})
	c.transferLeadership(0)
	made, err := c.nodes[2].Login(
		ctx,
		app,
		session.Login{User: "ada", Trusted: true, Policy: "desk", Attributes: session.Attributes{"a": []byte("1")}},
	)
	if err != nil {
		t.Fatal(err)
	}
	stays, err := c.nodes[2].Login(
		ctx,
		app,
		session.Login{User: "bob", Trusted: true, Policy: "desk", Attributes: session.Attributes{"b": []byte("1")}},
	)
	if err != nil || c.nodes[2].LocalAttributes() != 2 {
		t.Fatalf("attributes of %d sessions, %v", c.nodes[2].LocalAttributes(), err)
	}
	c.isolate(2)
	if _, err := c.nodes[0].Logout(ctx, with(made.Key)); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if _, err := c.nodes[0].Login(ctx, app, session.Login{User: "ada", Trusted: true}); err != nil {
			t.Fatal(err)
		}
	}
	status, err := c.nodes[0].ClusterStatus(ctx, operator)
	if err != nil {
		t.Fatal(err)
	}
	awaitSnapshot(t, c.dirs[0], status.Applied-50)
	c.heal()
	// The leader may compact its log again during the first snapshot. Node 3 then rejects reads while it loads a second.
	var kept session.Attributes
	testutil.Eventually(t, "node 3 to catch up and to forget the session that has ended", func() error {
		if got := c.nodes[2].LocalAttributes(); got != 1 {
			return fmt.Errorf("it has attributes of %d", got)
		}
		got, err := c.nodes[2].Peek(ctx, with(stays.Key))
		if err != nil {
			return err
		}
		kept = got.Attributes
		return nil
	})
	if got := fmt.Sprintf("%s", kept); got != "map[b:1]" {
		t.Errorf("the session that lives has %s", got)
	}
}
