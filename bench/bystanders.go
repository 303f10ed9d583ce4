package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

const (
	defaultBystanderRate = 50
	bystanderSessions    = 500
	// Each bystander has enough connections for views that take this long, plus that many round trips between the nodes.
	bystanderPoolTime, bystanderPoolRoundTrips = 480 * time.Millisecond, 10
	loginInterval                              = time.Second
	bystanderUser                              = "bystander"
	bystanderPassword                          = "a bystander's long password"
)

// bystanders is the ordinary traffic that pressure must not disturb: a second application that changes a session at
// each view, a protected site, and a user who logs in and out. Redis has only the first.
type bystanders struct {
	sites    []*site
	logins   []load.Store // nil on Redis
	poolSize int
}

// bystanderStats are the results of one run.
type bystanderStats struct {
	ApplicationP99 float64 `json:"application_p99_ms"`
	SiteP99        float64 `json:"site_p99_ms"`      // 0 on Redis
	SlowestLogin   float64 `json:"slowest_login_ms"` // with its logout; 0 on Redis
	Errors         int     `json:"errors"`           // of views, logins and logouts
	FirstError     string  `json:"first_error,omitempty"`
}

// bystanderConfig tells the bystanders their target and their rate.
type bystanderConfig struct {
	Rate      int      // views per second, of the second application and of the site each
	PoolSize  int      // connections of each
	RedisURLs []string // of the second application
	Replicas  int      // see target
	// Of Hydrastore only:
	APIs     []string
	AdminKey string
	HasSites bool // see target
}

// newBystanders creates the sessions of the bystanders.
func newBystanders(ctx context.Context, c bystanderConfig) (*bystanders, error) {
	o := viewOptions{sessions: bystanderSessions, rate: c.Rate}
	p := &target{urls: c.RedisURLs, replicas: c.Replicas, apis: c.APIs, hasSites: c.HasSites}
	b := &bystanders{sites: []*site{{viewOptions: o, framework: express("express", 1100), target: p}}}
	b.poolSize = c.PoolSize
	if len(p.apis) > 0 {
		key, err := session.ParseKey(c.AdminKey)
		if err != nil {
			return nil, err
		}
		if p.stores, err = nodes(p.apis, key, nil); err != nil {
			return nil, err
		}
		b.sites = append(b.sites, &site{viewOptions: o, framework: protectedSite(), target: p})
		b.logins = p.stores
	}
	for _, s := range b.sites {
		if err := s.fill(ctx); err != nil {
			return nil, fmt.Errorf("create the sessions of %s: %w", s.framework.name, err)
		}
	}
	return b, nil
}

// run plays the traffic for d. It opens its connections meanwhile, so it also notices if they are refused.
func (b *bystanders) run(ctx context.Context, d time.Duration) bystanderStats {
	var (
		wait     sync.WaitGroup
		p99      [2]float64
		login    time.Duration
		failures [3][]error
	)
	for i, s := range b.sites {
		wait.Go(func() { p99[i], failures[i] = b.viewFor(ctx, s, d) })
	}
	if b.logins != nil {
		wait.Go(func() { login, failures[2] = b.logInAndOutFor(ctx, d) })
	}
	wait.Wait()
	stats := bystanderStats{ApplicationP99: p99[0], SiteP99: p99[1], SlowestLogin: login.Seconds() * 1000}
	for _, errs := range failures {
		if len(errs) > 0 && stats.Errors == 0 {
			stats.FirstError = errs[0].Error()
		}
		stats.Errors += len(errs)
	}
	return stats
}

// viewFor plays the last page of a site's framework, which is the one that does the most.
func (b *bystanders) viewFor(ctx context.Context, s *site, d time.Duration) (p99 float64, failures []error) {
	conns := make([]viewConn, max(1, b.poolSize))
	dialErrs := make([]error, len(conns))
	var dials sync.WaitGroup // slow sequential dials would postpone views until the pressure has ended
	for i := range conns {
		dials.Go(func() { conns[i], dialErrs[i] = s.dial(ctx, page{}, i) })
	}
	dials.Wait()
	for i, conn := range conns {
		if dialErrs[i] == nil {
			defer conn.Close()
		}
	}
	if err := cmp.Or(dialErrs...); err != nil {
		return 0, []error{fmt.Errorf("connect: %w", err)}
	}
	users := make([]int, int(d.Seconds()*float64(s.rate)))
	for i := range users {
		users[i] = i % s.sessions
	}
	pages := s.framework.pages
	took, failures, err := play(ctx, conns, s.schedule(pages[len(pages)-1], users))
	if err != nil || len(took) == 0 {
		return 0, append(failures, errors.Join(errors.New("the views did not finish"), err))
	}
	_, p99 = percentiles(took)
	return p99, failures
}

func (b *bystanders) logInAndOutFor(ctx context.Context, d time.Duration) (slowest time.Duration, failures []error) {
	for i, end := 0, time.Now().Add(d); time.Now().Before(end) && sleep(ctx, loginInterval) == nil; i++ {
		node := b.logins[i%len(b.logins)].(load.NodeStore)
		login := session.Login{User: bystanderUser, Password: bystanderPassword}
		began := time.Now()
		issued, err := node.With(session.Key{}).Login(ctx, login)
		if err == nil {
			err = node.Logout(ctx, issued.Key)
		}
		slowest = max(slowest, time.Since(began))
		if err != nil {
			failures = append(failures, fmt.Errorf("log in and out: %w", err))
		}
	}
	return slowest, failures
}
