package gossip_test

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// TestMain fails the package when a goroutine outlives the pools that the tests shut down.
func TestMain(m *testing.M) { os.Exit(testutil.VerifyNoLeaks(m)) }

// waitLimit limits every wait for a condition.
const waitLimit = time.Minute

var (
	key1 = []byte("gossip-key-1-of-32-bytes--------")
	key2 = []byte("gossip-key-2-of-32-bytes--------")
)

// start starts a pool on a free loopback port, with key1 by default, and shuts it down when the test ends.
func start(t *testing.T, cfg gossip.Config) *gossip.Pool {
	t.Helper()
	if cfg.BindAddr == "" {
		cfg.BindAddr = testutil.ReserveAddress(t)
	}
	if cfg.Label == "" {
		cfg.Label = "cluster-1"
	}
	if cfg.Keyring == nil {
		cfg.Keyring = [][]byte{key1}
	}
	cfg.Profile = gossip.Loopback
	p, err := gossip.Start(bounded(t), cfg)
	if err != nil {
		t.Fatalf("start gossip: %v", err)
	}
	t.Cleanup(func() {
		if err := p.Shutdown(); err != nil {
			t.Errorf("shut down: %v", err)
		}
	})
	return p
}

func bounded(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	t.Cleanup(cancel)
	return ctx
}

// until waits until ok returns true, checking on events of p and periodically.
func until(t *testing.T, p *gossip.Pool, what string, ok func() bool) {
	t.Helper()
	limit := time.After(waitLimit)
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for !ok() {
		select {
		case <-p.Events():
		case <-look.C:
		case <-limit:
			t.Fatalf("did not happen within %v: %s; members %v", waitLimit, what, p.Members())
		}
	}
}

// states formats the members of p as "a alive, b dead".
func states(p *gossip.Pool) string {
	var s []string
	for _, m := range p.Members() {
		s = append(s, m.Name+" "+string(m.State))
	}
	return strings.Join(s, ", ")
}

// member returns the member of p with the name, or none.
func member(p *gossip.Pool, name string) gossip.Member {
	for _, m := range p.Members() {
		if m.Name == name {
			return m
		}
	}
	return gossip.Member{}
}

// join waits until p and to know each other. Join itself waits only for p's side.
func join(t *testing.T, p, to *gossip.Pool) {
	t.Helper()
	if n, err := p.Join(bounded(t), []string{to.Addr()}); n != 1 || err != nil {
		t.Fatalf("join: reached %d, %v", n, err)
	}
	name := nameOf(p)
	until(t, to, "the joined side knows "+name, func() bool { return member(to, name).State == gossip.Alive })
}

// nameOf returns the name under which p gossips.
func nameOf(p *gossip.Pool) string {
	for _, m := range p.Members() {
		if m.Addr == p.Addr() {
			return m.Name
		}
	}
	return ""
}

func TestPool_DiscoversMembers(t *testing.T) {
	t.Parallel()
	a := start(t, gossip.Config{Name: "a", Meta: []byte("meta-a"), Keyring: [][]byte{key1}})
	b := start(t, gossip.Config{Name: "b", Meta: []byte("meta-b"), Keyring: [][]byte{key1}})
	c := start(t, gossip.Config{Name: "c", Keyring: [][]byte{key1}})
	join(t, b, a)
	join(t, c, a)
	for _, p := range []*gossip.Pool{a, b, c} {
		until(t, p, "all three are alive", func() bool { return states(p) == "a alive, b alive, c alive" })
	}
	got := member(a, "b")
	if got.Addr != b.Addr() || string(got.Meta) != "meta-b" || got.Since.IsZero() {
		t.Errorf("b as a sees it: %+v", got)
	}
	if err := b.SetMeta(bounded(t), []byte("meta-b2")); err != nil {
		t.Fatal(err)
	}
	until(t, c, "c sees b's new meta data", func() bool { return string(member(c, "b").Meta) == "meta-b2" })
	until(t, a, "probes succeed", func() bool { return member(a, "b").RTT > 0 })
	until(
		t,
		a,
		"exactly three live members are counted",
		func() bool { // a busy machine may raise a suspicion for a moment
			s := a.Stats()
			return s.Alive == 3 && s.Left+s.Dead+s.Suspect == 0
		},
	)
}

func TestLeave_ReportedAsLeft(t *testing.T) {
	t.Parallel()
	a, b := start(t, gossip.Config{Name: "a"}), start(t, gossip.Config{Name: "b", Meta: []byte("meta-b")})
	join(t, b, a)
	if err := b.Leave(bounded(t)); err != nil {
		t.Fatal(err)
	}
	if err := b.Shutdown(); err != nil {
		t.Fatal(err)
	}
	until(t, a, "b has left", func() bool { return states(a) == "a alive, b left" })
	if got := string(member(a, "b").Meta); got != "meta-b" {
		t.Errorf("meta data of the node that left = %q, want what it had", got)
	}
	again := start(t, gossip.Config{Name: "b"}) // at another port
	join(t, again, a)
	until(t, a, "b is back at its new address", func() bool {
		return states(a) == "a alive, b alive" && member(a, "b").Addr == again.Addr()
	})
}

func TestPool_SilentMemberIsSuspectThenDead(t *testing.T) {
	t.Parallel()
	a, b := start(t, gossip.Config{Name: "a"}), start(t, gossip.Config{Name: "b"})
	join(t, b, a)
	if err := b.Shutdown(); err != nil {
		t.Fatal(err)
	}
	until(t, a, "b is suspect", func() bool { return a.Stats().Suspect == 1 })
	if got := states(a); got != "a alive, b alive" {
		t.Errorf("members = %s, want b alive while only suspect", got)
	}
	until(t, a, "b is dead", func() bool { return states(a) == "a alive, b dead" })
	if s := a.Stats(); s.Alive != 1 || s.Dead != 1 || s.Suspect != 0 {
		t.Errorf("stats = %+v, want one alive, one dead", s)
	}
	again := start(t, gossip.Config{Name: "b", BindAddr: b.Addr()})
	join(t, again, a)
	until(t, a, "b is back", func() bool { return states(a) == "a alive, b alive" })
}

// Two clusters given each other's addresses by mistake stay two.
func TestPool_LabelsNeverMerge(t *testing.T) {
	t.Parallel()
	a := start(t, gossip.Config{Name: "a", Label: "cluster-1"})
	b := start(t, gossip.Config{Name: "b", Label: "cluster-1"})
	x := start(t, gossip.Config{Name: "x", Label: "cluster-2"})
	join(t, b, a)
	for _, pair := range [][2]*gossip.Pool{{x, a}, {a, x}, {b, x}} {
		if n, err := pair[0].Join(bounded(t), []string{pair[1].Addr()}); n != 0 || err == nil {
			t.Errorf("joined another cluster: reached %d, %v", n, err)
		}
	}
	until(t, a, "a and b gossip", func() bool { return member(a, "b").RTT > 0 })
	until(
		t,
		a,
		"a and b alone, and x alone",
		func() bool { return states(a)+"; "+states(x) == "a alive, b alive; x alive" },
	)
}

func TestPool_RejectsWrongKeyWithoutLoggingIt(t *testing.T) {
	t.Parallel()
	var logs logBuffer
	a := start(t, gossip.Config{Name: "a", Keyring: [][]byte{key1}, Logger: logs.logger()})
	b := start(t, gossip.Config{Name: "b", Keyring: [][]byte{key2}, Logger: logs.logger()})
	_, another := b.Join(bounded(t), []string{a.Addr()})
	_, none := plaintextMemberlist(t).Join([]string{a.Addr()})
	for name, err := range map[string]error{"another": another, "none": none} {
		if err == nil {
			t.Errorf("%s key: joined", name)
			continue
		}
		noKeys(t, err.Error())
	}
	until(t, a, "the intruders are logged", func() bool { return strings.Contains(logs.String(), `"part":"gossip"`) })
	if got := states(a); got != "a alive" {
		t.Errorf("members = %s, want a alone", got)
	}
	noKeys(t, logs.String())
}

// plaintextMemberlist starts a memberlist without encryption, which a Pool never does.
func plaintextMemberlist(t *testing.T) *memberlist.Memberlist {
	t.Helper()
	cfg := memberlist.DefaultLocalConfig()
	cfg.Name, cfg.Label, cfg.BindAddr, cfg.BindPort = "c", "cluster-1", "127.0.0.1", 0
	cfg.Logger = log.New(io.Discard, "", 0)
	list, err := memberlist.Create(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { list.Shutdown() })
	return list
}

func noKeys(t *testing.T, text string) {
	t.Helper()
	for _, key := range [][]byte{key1, key2} {
		for _, secret := range []string{string(key), hex.EncodeToString(key), base64.StdEncoding.EncodeToString(key),
			fmt.Sprint(key)} {
			if strings.Contains(text, secret) {
				t.Errorf("a gossip key shows in %q", text)
			}
		}
	}
}

// A rotation restarts each node with the next keyring, so consecutive keyrings must work together.
func TestPool_KeyRotation(t *testing.T) {
	t.Parallel()
	var previous *gossip.Pool
	for i, keyring := range [][][]byte{{key1}, {key1, key2}, {key2, key1}, {key2}} {
		next := start(t, gossip.Config{Name: fmt.Sprint("step", i), Keyring: keyring})
		if previous != nil {
			join(t, next, previous)
		}
		previous = next
	}
	old := start(t, gossip.Config{Name: "old", Keyring: [][]byte{key1}})
	if _, err := old.Join(bounded(t), []string{previous.Addr()}); err == nil {
		t.Error("a node joined with the removed key")
	}
}

func TestJoin_HonorsContext(t *testing.T) {
	t.Parallel()
	p := start(t, gossip.Config{Name: "a"})
	ctx, cancel := context.WithCancel(bounded(t))
	cancel()
	if _, err := p.Join(ctx, []string{p.Addr()}); !errors.Is(err, context.Canceled) {
		t.Errorf("error = %v, want Canceled", err)
	}
}

func TestPool_AfterShutdown(t *testing.T) {
	t.Parallel()
	p := start(t, gossip.Config{Name: "a"})
	for range 2 {
		if err := p.Shutdown(); err != nil {
			t.Fatal(err)
		}
	}
	_, joinErr := p.Join(bounded(t), []string{p.Addr()})
	for what, err := range map[string]error{
		"join": joinErr, "leave": p.Leave(bounded(t)), "set meta": p.SetMeta(bounded(t), nil),
	} {
		if !errors.Is(err, gossip.ErrShutdown) {
			t.Errorf("%s: %v, want ErrShutdown", what, err)
		}
	}
}
