package e2e_test

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// step is one request of a timeline, timed from the login. The times allow for a busy machine. The fsm package tests
// exact times on the replicated clock.
type step struct {
	at     time.Duration
	build  func(key string) request
	status int
	prompt bool
	from   string // the client's address; "" = the login's
}

const (
	loginAddress = "198.51.100.4"
	otherAddress = "203.0.113.9"
)

// Every step is at least this far from a time that would change its response.
const maxStepDelay = 900 * time.Millisecond

// runTimeline logs a user in and sends the steps to each node in turn. A run that the machine delayed is inconclusive
// and starts over.
func (c *cluster) runTimeline(t *testing.T, service, name string, login fields, steps ...step) {
	t.Helper()
	const walks = 5
	login["client_ip"] = loginAddress
	for range walks {
		if c.runTimelineOnce(t, service, name, login, steps) {
			return
		}
		t.Logf("%s: begun again, since the machine was late", name)
	}
	t.Errorf("%s: the machine was late %d times", name, walks)
}

// runTimelineOnce reports whether the run was on schedule. Only such a run may fail the test.
func (c *cluster) runTimelineOnce(t *testing.T, service, name string, login fields, steps []step) (inTime bool) {
	t.Helper()
	began := time.Now()
	key := c.must(0, http.StatusCreated, trustedLogin(service, "walker", login)).body.Key
	if time.Since(began) > maxStepDelay {
		return false
	}
	lines := c.conns()
	defer closeAll(lines)
	for i, s := range steps {
		time.Sleep(time.Until(began.Add(s.at)))
		r := presentedBy(service, s.build(key))
		r.headers["Hydrastore-Client-IP"] = cmp.Or(s.from, loginAddress)
		a, err := lines[i%len(lines)].do(r)
		switch {
		case time.Since(began) > s.at+maxStepDelay:
			return false
		case err != nil:
			t.Errorf("%s, at %v: %v", name, s.at, err)
			return true
		case a.status != s.status || (a.status == http.StatusOK && a.body.Prompt != s.prompt):
			t.Errorf(
				"%s, at %v (%v): %d, prompt %v; want %d, prompt %v: %s",
				name,
				s.at,
				time.Since(began),
				a.status,
				a.body.Prompt,
				s.status,
				s.prompt,
				a.text,
			)
			return true
		}
	}
	return true
}

// repeat repeats a step at each multiple of interval up to until.
func repeat(interval, until time.Duration, s step, more ...step) (all []step) {
	for s.at = interval; s.at <= until; s.at += interval {
		all = append(all, s)
	}
	return append(all, more...)
}

// Runs shortened timelines of the systems that the presets mirror, in real time. The policies come from the
// configuration, with those systems' setting names where their units allow seconds. Two timelines take over a minute,
// because a session expires session.PromptPeriod after the inactivity prompt. They run only in thorough mode.
func TestPresets_RealTime(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, settings fields) {
		settings["policies"] = fields{
			"netx":      fields{"preset": "netx", "idle_timeout_s": 8, "inactivity_timeout_s": 3},
			"tokenizer": fields{"preset": "tokenizer", "idle_timeout_s": 5},
		}
		settings["userdata"] = fields{"maxsessionkeyage": 5}
		settings["jsonActionApiDefaults"] = fields{"enablePermanentJsonApiSessions": true}
	})
	admin := c.admin()
	service := c.service(admin)
	c.must(0, http.StatusOK, allowService(admin, "netx", "flowtraq", "faircom", "tokenizer"))
	const s, good, gone = time.Second, http.StatusOK, http.StatusUnauthorized
	permanent := c.must(
		1,
		http.StatusCreated,
		trustedLogin(service, "robot", fields{"policy": "faircom", "permanent": true}),
	).body
	walks := map[string]func(name string){
		"netx, only tickles": func(name string) {
			c.runTimeline(t, service, name, fields{"policy": "netx"}, slices.Concat(
				[]step{{at: s, build: touch, status: good}},
				repeat(6*s, 60*s, step{build: touch, status: good, prompt: true}),
				[]step{{at: 61 * s, build: peek, status: good, prompt: true}, {at: 67 * s, build: touch, status: gone}})...)
		},
		"netx, responding to the prompt": func(name string) {
			c.runTimeline(t, service, name, fields{"policy": "netx"}, slices.Concat(
				repeat(6*s, 54*s, step{build: touch, status: good, prompt: true}),
				[]step{
					{at: 59 * s, build: check, status: good},
					{at: 60 * s, build: touch, status: good},
					{at: 67 * s, build: touch, status: good, prompt: true},
				},
			)...)
		},
		"netx, no calls": func(name string) {
			c.runTimeline(
				t,
				service,
				name,
				fields{"policy": "netx"},
				step{at: 2 * s, build: peek, status: good},
				step{at: 12 * s, build: check, status: gone},
			)
		},
		"flowtraq, each use resets the timer": func(name string) {
			c.runTimeline(
				t,
				service,
				name,
				fields{"policy": "flowtraq"},
				step{at: 3 * s, build: check, status: good},
				step{at: 6 * s, build: check, status: good},
				step{at: 9 * s, build: check, status: good},
				step{at: 17 * s, build: check, status: gone},
			)
		},
		"flowtraq, elsewhere": func(name string) {
			c.runTimeline(
				t,
				service,
				name,
				fields{"policy": "flowtraq"},
				step{at: s, build: check, status: gone, from: otherAddress},
				step{at: 2 * s, build: check, status: good},
				step{at: 5 * s, build: check, status: gone, from: otherAddress},
				step{at: 10 * s, build: check, status: gone},
			)
		},
		"faircom, pinged": func(name string) {
			c.runTimeline(
				t,
				service,
				name,
				fields{"policy": "faircom", "idle_timeout_s": 3},
				repeat(s, 10*s, step{build: touch, status: good},
					step{at: 15 * s, build: touch, status: gone})...)
		},
		"faircom, two seconds": func(name string) {
			c.runTimeline(
				t,
				service,
				name,
				fields{"policy": "faircom", "idle_timeout_s": 2},
				step{at: 3500 * time.Millisecond, build: touch, status: gone},
			)
		},
		"tokenizer": func(name string) {
			c.runTimeline(
				t,
				service,
				name,
				fields{"policy": "tokenizer"},
				step{at: 3 * s, build: check, status: good},
				step{at: 6 * s, build: check, status: good},
				step{at: 8 * s, build: peek, status: good},
				step{at: 14 * s, build: check, status: gone},
			)
		},
	}
	if !testutil.Integration {
		for _, name := range []string{"netx, only tickles", "netx, responding to the prompt"} {
			t.Logf("%s: not walked, since it lasts more than a minute: -tags integration walks it", name)
			delete(walks, name)
		}
	}
	var wg sync.WaitGroup
	for name, walk := range walks {
		wg.Go(func() { walk(name) })
	}
	wg.Wait()
	for _, n := range c.nodes {
		n.sendKill()
	}
	for _, n := range c.nodes {
		n.awaitExit()
		n.start()
	}
	c.awaitReady()
	a := c.must(2, http.StatusOK, presentedBy(service, check(permanent.Key)))
	if !a.body.Permanent || a.body.Idle != -1 || !a.body.ExpiresAt.IsZero() {
		t.Errorf("faircom, permanent, after the death of all nodes: %s", a.text)
	}
}
