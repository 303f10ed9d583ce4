//go:build integration

package applications_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// runQueues runs the libraries that need streams or bit fields, each with two processes. urlsOf returns their URLs for
// a library, and interrupt is called while the readers of BullMQ and socket.io are blocked.
func runQueues(t *testing.T, urlsOf func(library string) []string, interrupt func()) {
	t.Run("Sidekiq", func(t *testing.T) { sidekiqScenario(t, urlsOf("sidekiq")) })
	t.Run("RQ", func(t *testing.T) {
		b := client{dir: "rq/jobs", command: python}.start(t, urlsOf("rq")).browser(t)
		b.want("POST /sqrt/49", "SUCCESSFUL 7.0, 1 stored")
		b.want("POST /sqrt/-1", "FAILED None, 1 stored")
	})
	t.Run("BullMQ and socket.io", func(t *testing.T) {
		s := client{dir: "node/streams", command: node}.start(t, urlsOf("node"))
		awaitBlockedClients(t, s.urls, 3) // the worker and two readers, which have seen no entry and so depend on "$"
		interrupt()
		bullMQScenario(t, s)
		streamsAdapterScenario(t, s)
	})
}

// TestQueues_OverRedis is the control.
func TestQueues_OverRedis(t *testing.T) {
	t.Parallel()
	runQueues(t, func(string) []string { return plainRedis(t) }, func() {})
}

// The processes use the two followers, and the leader is killed.
func TestQueues_OverHydrastore(t *testing.T) {
	t.Parallel()
	nodes, urls := startCluster(t, 3), map[string][]string{}
	var leader *server
	runQueues(t, func(library string) []string {
		leader = nodes.leader()
		urls[library] = slices.DeleteFunc(nodes.add(t, library), func(url string) bool {
			return strings.HasSuffix(url, leader.redis)
		})
		return urls[library]
	}, func() { leader.process.kill() })
	if t.Failed() {
		return
	}
	leader.start(t) // it may be the node whose socket the operator uses
	leader.awaitReady(t)
	for library := range urls {
		if got := (&application{nodes, library}).incidents(t, urls[library]); len(got) > 0 {
			t.Errorf("incidents of %s: got %+v, want none", library, got)
		}
	}
}

func connectRedis(t *testing.T, url string) *goredis.Client {
	t.Helper()
	options, err := goredis.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	options.Protocol, options.ReadTimeout = 2, waitTimeout // no optional commands in the handshake
	redis := goredis.NewClient(options)
	t.Cleanup(func() { redis.Close() })
	return redis
}

// awaitBlockedClients waits until each process has n blocked connections. Processes may share a server.
func awaitBlockedClients(t *testing.T, urls []string, n int) {
	t.Helper()
	want := map[string]int{}
	for _, url := range urls {
		want[url] += n
	}
	for url, n := range want {
		redis := connectRedis(t, url)
		testutil.Eventually(t, "blocked clients", func() bool {
			return strings.Contains(redis.Info(t.Context(), "clients").Val(), fmt.Sprintf("\nblocked_clients:%d\r", n))
		})
	}
}

func bullMQScenario(t *testing.T, s *site) {
	b := s.browser(t)
	b.want("POST /jobs/first", "first, attempt 1")
	b.want("POST /jobs/retried?attempts=3", "retried, attempt 3")
	b.want("POST /jobs/delayed?delay=50", "delayed, attempt 1")
	for i := range s.addresses {
		testutil.Eventually(t, "each event once, and no error", func() error {
			return b.pinned(i).compare("GET /events", "first, attempt 1; retried, attempt 3; delayed, attempt 1")
		})
	}
	b.want("POST /trim", "0")
}

// streamsAdapterScenario broadcasts from one process to a socket at the other. The socket then moves to the first
// process, and recovers the broadcast that it has missed.
func streamsAdapterScenario(t *testing.T, s *site) {
	first, second := s.browser(t).pinned(0), s.browser(t).pinned(1)
	socket := openSocket(second)
	second.want("POST "+socket+" 40", "ok")
	pid := pollSocket(second, socket, `"pid":"([^"]+)"`)
	first.want("POST /news/one", "ok")
	offset := pollSocket(second, socket, `42\["news","one","([^"]+)"\]`)

	second.want("POST "+socket+" 1", "ok") // closes the transport
	redis := connectRedis(t, s.urls[0])
	testutil.Eventually(t, "the saved socket", func() bool {
		return redis.Exists(t.Context(), "sio:session:"+pid).Val() > 0
	})
	second.want("POST /news/two", "ok")
	testutil.Eventually(t, "the second broadcast", func() bool { return redis.XLen(t.Context(), "socket.io").Val() == 2 })
	socket = openSocket(first)
	first.want(fmt.Sprintf(`POST %s 40{"pid":%q,"offset":%q}`, socket, pid, offset), "ok")
	pollSocket(first, socket, `42\["news","(two)"`)
}

// pollSocket reads packets until they match a pattern, and returns its group.
func pollSocket(b *browser, socket, pattern string) string {
	b.t.Helper()
	for {
		if match := regexp.MustCompile(pattern).FindStringSubmatch(b.wantContains("GET "+socket, "")); match != nil {
			return match[1]
		}
	}
}

// sidekiqScenario sends the kinds of commands with which Sidekiq 8.1 queues a job, reports a heartbeat and keeps its
// histograms. Sidekiq itself needs a newer Ruby than Debian 12 has.
func sidekiqScenario(t *testing.T, urls []string) {
	worker, dashboard := connectRedis(t, urls[0]), connectRedis(t, urls[1])
	var buckets strings.Builder
	for i := range 26 {
		fmt.Fprintf(&buckets, " GET u16 #%d", i)
	}
	for _, step := range []struct {
		redis          *goredis.Client
		commands, want string
	}{
		{dashboard, "SADD queues default; LPUSH queue:default job", "[1 1]"},
		{worker, "BRPOP queue:critical queue:default 2", "[[queue:default job]]"},
		{worker, "INCRBY stat:processed 1; HINCRBY j|0830 Mail|ms 12; EXPIRE j|0830 28800", "[1 12 1]"},
		{
			worker, "MULTI; SADD processes p; EXISTS p; HSET p busy 0; EXPIRE p 60; RPOP p-signals; EXEC",
			"[OK QUEUED QUEUED QUEUED QUEUED QUEUED [1 0 1 1 <nil>]]",
		},
		{dashboard, "BITFIELD_RO h|Mail" + buckets.String(), "[[0" + strings.Repeat(" 0", 25) + "]]"},
		{worker, "BITFIELD h|Mail OVERFLOW SAT INCRBY u16 #0 3 INCRBY u16 #25 65000; EXPIRE h|Mail 28800", "[[3 65000] 1]"},
		{worker, "BITFIELD h|Mail OVERFLOW SAT INCRBY u16 #25 1000", "[[65535]]"},
		{dashboard, "BITFIELD_RO h|Mail" + buckets.String(), "[[3" + strings.Repeat(" 0", 24) + " 65535]]"},
	} {
		if got := sendPipeline(t, step.redis, step.commands); got != step.want {
			t.Errorf("%s: got %s, want %s", step.commands, got, step.want)
		}
	}
	if ttl := dashboard.TTL(t.Context(), "h|Mail").Val(); ttl < time.Hour {
		t.Errorf("the histogram has the TTL %v after BITFIELD", ttl)
	}
}

// sendPipeline sends commands that are separated by semicolons, and formats their replies.
func sendPipeline(t *testing.T, redis *goredis.Client, commands string) string {
	t.Helper()
	p := redis.Pipeline()
	for command := range strings.SplitSeq(commands, ";") {
		var words []any
		for word := range strings.FieldsSeq(command) {
			words = append(words, word)
		}
		p.Do(t.Context(), words...)
	}
	results, err := p.Exec(t.Context())
	if err != nil {
		t.Fatalf("%s: %v", commands, err)
	}
	var replies []any
	for _, result := range results {
		replies = append(replies, result.(*goredis.Cmd).Val())
	}
	return fmt.Sprint(replies)
}
