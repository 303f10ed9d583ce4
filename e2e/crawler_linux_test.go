//go:build integration

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const crawledNodeMiB = 512

// The peak resident memory of a node, which the kernel records, stands in for a cgroup: tests have no right to create
// one. HYDRASTORE_CRAWL_MB sets the volume.
func TestCrawler_ExhaustsOnlyItsOwnQuota(t *testing.T) {
	testutil.RequireIntegration(t)
	volume := int64(testutil.CountFromEnv(t, "HYDRASTORE_CRAWL_MB", 500, 500)) * 1e6
	c := (&cluster{t: t, dir: shortDir(t), redis: true, changes: func(_ int, settings fields) {
		settings["limits"].(fields)["memory"] = fmt.Sprint(crawledNodeMiB, "MiB")
		defaultHashing(settings)
	}}).bootstrap(3)
	leader := c.leader(c.admin())
	staying, rejoining := (leader+1)%3, (leader+2)%3
	site, other := c.addApplication("site", "--max-memory", "160MiB"), c.addApplication("other")
	library := c.redisClient(staying, site)
	const users = 100
	for i := range users {
		if err := library.Set(t.Context(), sessionName(i), loggedIn(i), 24*time.Hour).Err(); err != nil {
			t.Fatal(err)
		}
	}

	begun := time.Now()
	shoppers := runShoppers(t, c.redisClient(staying, other), 4, func() {
		crawl := startCrawler(c, library, users)
		defer crawl.stop()
		crawl.until("the first third", func() bool { return crawl.bytes.Load() >= volume/3 })
		crawl.restartBySnapshot(rejoining)
		crawl.until("the whole volume", func() bool { return crawl.bytes.Load() >= volume })
		t.Logf("wrote %d MB in %v; peak MiB of the nodes: %v; n%d rejoined", crawl.bytes.Load()/1e6,
			time.Since(begun).Round(time.Second), crawl.peakMiB, rejoining+1)
	})

	for _, s := range shoppers {
		if len(s.failed) > 0 {
			t.Errorf("the other application got %d errors, first: %v", len(s.failed), s.failed[0])
		}
		t.Logf("the other application: %d requests, the slowest took %v", s.rounds.Load(), s.worst)
	}
	c.awaitReady()
	c.admin()
	rejoined := c.redisClient(rejoining, site)
	for i := range users {
		if got, err := rejoined.Get(t.Context(), sessionName(i)).Result(); err != nil || got != loggedIn(i) {
			t.Fatalf("the session of user %d: got %q, %v", i, got, err)
		}
	}
	if err := rejoined.Get(t.Context(), sessionName(users)).Err(); !errors.Is(err, goredis.Nil) {
		t.Errorf("the oldest anonymous session: got %v, want it evicted", err)
	}
	used := c.metric(rejoining, `hydrastore_application_memory_bytes{application="site"}`)
	evicted := c.metric(rejoining, `hydrastore_application_incidents_total{application="site",kind="evicted"}`)
	budget := c.metric(rejoining, "hydrastore_memory_budget_bytes")
	if used < 159<<20 || used > 160<<20 || evicted == 0 || budget != 224<<20 {
		t.Errorf("got %.0f bytes, %.0f evictions, a budget of %.0f; want 160 MiB, some, 224 MiB", used, evicted, budget)
	}
}

func sessionName(i int) string { return fmt.Sprintf("sess:%032d", i) }

func loggedIn(i int) string { return fmt.Sprintf(`{"cookie":{},"passport":{"user":"u%d"}}`, i) }

// redisClient connects to node i. It does not retry, so that it hides no error.
func (c *cluster) redisClient(i int, application *goredis.Options) *goredis.Client {
	options := *application
	options.Addr, options.MaxRetries = c.nodes[i].redis, -1
	client := goredis.NewClient(&options)
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

// crawler writes anonymous sessions of 20 to 100 KB.
type crawler struct {
	*cluster
	bytes   atomic.Int64
	peakMiB [3]int
	stop    func()
}

func startCrawler(c *cluster, library *goredis.Client, firstSession int) *crawler {
	ctx, cancel := context.WithCancel(c.t.Context())
	var work sync.WaitGroup
	crawl := &crawler{cluster: c, stop: func() { cancel(); work.Wait() }}
	const connections = 8
	for connection := range connections {
		work.Go(func() {
			for i := firstSession + connection; ctx.Err() == nil; i += connections {
				value := `{"cookie":{},"cart":"` + strings.Repeat("x", 20_000+rand.IntN(80_000)) + `"}`
				if err := library.Set(ctx, sessionName(i), value, 24*time.Hour).Err(); err != nil && ctx.Err() == nil {
					c.t.Errorf("write an anonymous session: %v", err)
					return
				}
				crawl.bytes.Add(int64(len(value)))
			}
		})
	}
	return crawl
}

// until checks the memory of the nodes while it waits. Its bound is in bytes, so that a slow machine passes.
func (c *crawler) until(what string, done func() bool) {
	c.t.Helper()
	const maxBytes = 5e9
	for from := c.bytes.Load(); !done(); {
		before := c.bytes.Load()
		if c.t.Failed() || before-from > maxBytes {
			c.t.Fatalf("gave up waiting for %s after %d bytes", what, before-from)
		}
		testutil.Eventually(c.t, "the crawler to advance", func() error {
			if c.bytes.Load() < before+1e6 {
				return errors.New("it is stuck")
			}
			return nil
		})
		c.checkMemory()
	}
}

func (c *crawler) checkMemory() {
	c.t.Helper()
	for i, s := range c.nodes {
		if s.hasExited() {
			continue // an unexpected exit fails the test at its end
		}
		c.peakMiB[i] = max(c.peakMiB[i], peakMemory(c.t, s.cmd.Process.Pid)>>20)
		if c.peakMiB[i] > crawledNodeMiB && !testutil.RaceBinary() { // the race detector multiplies memory
			c.t.Fatalf("%s has used %d MiB, want at most %d", s.name, c.peakMiB[i], crawledNodeMiB)
		}
	}
}

// restartBySnapshot kills node i until the others have compacted the entries that it lacks, and waits until it serves.
func (c *crawler) restartBySnapshot(i int) {
	c.t.Helper()
	s := c.nodes[i]
	s.kill()
	logged, from := len(s.log()), c.bytes.Load()
	const trailingBytes = 64e6 // twice the log that stays behind a snapshot
	c.until("a gap in the log", func() bool { return c.bytes.Load() > from+trailingBytes })
	index := c.metric((i+1)%3, "hydrastore_raft_applied_index")
	c.until("compaction", func() bool {
		return min(c.metric((i+1)%3, "hydrastore_snapshot_index"), c.metric((i+2)%3, "hydrastore_snapshot_index")) > index
	})
	s.start()
	installs := func() int { return strings.Count(s.log()[logged:], "Installed remote snapshot") }
	c.until("a snapshot install", func() bool { return installs() > 0 })
	c.until("readiness", func() bool { return c.metric(i, "hydrastore_ready") == 1 })
	c.t.Logf("%s was away from %d to %d MB and installed %d snapshots", s.name, from/1e6, c.bytes.Load()/1e6, installs())
}
