//go:build integration

package applications_test

import (
	"bufio"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// sentinelClient drives a Redis client library in Sentinel mode. send passes it a line and returns its response:
//
//	connect HOST:PORT,… KEY MODE   replaces the library's client; responds "connected"
//	request                        sends INFO and then SET; responds with the tcp_port of INFO
//
// MODE is "default", "password" (KEY is the Sentinel password, too) or "tuned" (the settings that docs/sentinel.md
// recommends). A failure is "error" and its message. A program reads the lines from its standard input and responds
// on file descriptor 3.
type sentinelClient struct {
	name string
	send func(line string) string
}

var allSentinelFaults = flag.Bool("all-faults", false, "also stop and freeze a node in TestSentinel_ClientsFailOver")

// requestInterval is the pause between two requests of a client.
const requestInterval = 50 * time.Millisecond

// All libraries use the same node when it fails. The test logs how long each takes to write at another node.
func TestSentinel_ClientsFailOver(t *testing.T) {
	c := (&cluster{t: t, nodes: make([]server, 3), heartbeatTimeout: 500 * time.Millisecond, sentinel: true}).bootstrap()
	application, err := url.Parse(c.add(t, "shop")[0])
	if err != nil {
		t.Fatal(err)
	}
	key, _ := application.User.Password()
	all := startSentinelClients(t)
	for _, fault := range []struct {
		name    string
		leader  bool
		signal  syscall.Signal
		mode    string
		clients []sentinelClient
	}{
		{"kill -9 of the leader", true, syscall.SIGKILL, "default", all},
		{"kill -9 of a follower", false, syscall.SIGKILL, "password", all},
		{"SIGTERM to the leader", true, syscall.SIGTERM, "tuned", all},
		{"SIGSTOP of the leader", true, syscall.SIGSTOP, "tuned", all[:3]},
	} {
		if fault.signal != syscall.SIGKILL && !*allSentinelFaults {
			break
		}
		victim := c.gatherClients(fault.clients, fault.leader, key+" "+fault.mode)
		victim.process.killed = true
		faultAt := time.Now()
		if err := victim.process.Process.Signal(fault.signal); err != nil {
			t.Fatal(err)
		}
		var clients sync.WaitGroup
		for _, client := range fault.clients {
			clients.Go(func() {
				failures := client.awaitOtherNode(t, victim)
				t.Logf("%s: %-10s moved after %.1f s; %d failed requests %.120q",
					fault.name, client.name, time.Since(faultAt).Seconds(), len(failures), failures[:min(1, len(failures))])
			})
		}
		clients.Wait()
		if t.Failed() {
			return
		}
		victim.process.kill()
		victim.start(t)
		victim.awaitReady(t)
	}
}

// gatherClients connects all clients to the leader or to one follower, and returns that node. Each client has the
// Sentinels of all nodes. Some libraries choose by a race, so they reconnect with other orders until they are there.
func (c *cluster) gatherClients(clients []sentinelClient, atLeader bool, keyAndMode string) *server {
	c.t.Helper()
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); {
		c.awaitSentinelProbes()
		leader := c.leader()
		victim, sentinels := leader, []string{c.nodes[0].sentinel, c.nodes[1].sentinel, c.nodes[2].sentinel}
		if !atLeader {
			victim = &c.nodes[(slices.Index(sentinels, leader.sentinel)+1)%len(c.nodes)]
		}
		var connecting sync.WaitGroup
		for _, client := range clients {
			connecting.Go(func() {
				first := slices.Index(sentinels, victim.sentinel)
				order := slices.Concat(sentinels[first:], sentinels[:first])
				for time.Now().Before(deadline) {
					response := client.send("connect " + strings.Join(order, ",") + " " + keyAndMode)
					if response != "connected" {
						c.t.Logf("%s: %s", client.name, response)
						time.Sleep(time.Second)
					} else if client.staysAt(victim, 5) {
						return
					}
					rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
				}
			})
		}
		connecting.Wait()
		isElsewhere := func(client sentinelClient) bool { return !client.staysAt(victim, 1) }
		if c.leader() == leader && !slices.ContainsFunc(clients, isElsewhere) {
			return victim
		}
	}
	c.t.Fatal("the clients did not gather at one node")
	return nil
}

func (c *cluster) awaitSentinelProbes() {
	c.t.Helper()
	for _, n := range c.nodes {
		testutil.Eventually(c.t, "the Sentinels to reach each other", func() bool {
			_, metrics, _ := n.get(c.t, "/metrics")
			return strings.Contains(string(metrics), "\nhydrastore_sentinel_reachable_peers 2\n")
		})
	}
}

// staysAt reports whether the node serves the client's next requests.
func (c sentinelClient) staysAt(n *server, requests int) bool {
	for i := range requests {
		if i > 0 {
			time.Sleep(requestInterval)
		}
		if "127.0.0.1:"+c.send("request") != n.redis {
			return false
		}
	}
	return true
}

// awaitOtherNode sends requests until one succeeds at another node than the victim, and returns the failures.
func (c sentinelClient) awaitOtherNode(t *testing.T, victim *server) (failures []string) {
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(requestInterval) {
		if response := c.send("request"); strings.HasPrefix(response, "error") {
			failures = append(failures, response)
		} else if "127.0.0.1:"+response != victim.redis {
			return failures
		}
	}
	t.Errorf("%s has not moved after %v", c.name, waitTimeout)
	return failures
}

// startSentinelClients starts all libraries. The first three can leave a frozen node.
func startSentinelClients(t *testing.T) []sentinelClient {
	t.Helper()
	nodeProgram := func(appDir, library string) sentinelClient {
		command, err := node(t, appDir) // for its packages
		testutil.RequireExternal(t, err)
		command.Args = []string{"node", "../sentinel.mjs", library}
		return startSentinelProgram(t, library, command)
	}
	javaProgram := func(library string) sentinelClient {
		packages, err := installed("java/sentinel", "pom.xml")
		testutil.RequireExternal(t, err)
		return startSentinelProgram(t, library, exec.Command(testutil.RequireProgram(t, "java"),
			"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(packages, "lib", "*"),
			"testdata/java/sentinel/Client.java", library))
	}
	redisPy, err := python(t, "python/redis-py")
	testutil.RequireExternal(t, err)
	redisPy.Args[1] = "sentinel_client.py"
	return []sentinelClient{
		nodeProgram("node/express-ioredis", "ioredis"), startSentinelProgram(t, "redis-py", redisPy), javaProgram("Jedis"),
		nodeProgram("node/express", "node-redis"), javaProgram("Lettuce"), goRedisSentinelClient(t),
	}
}

func startSentinelProgram(t *testing.T, name string, command *exec.Cmd) sentinelClient {
	t.Helper()
	stdin, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	responses, programEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer programEnd.Close()
	t.Cleanup(func() { responses.Close() })
	command.ExtraFiles = []*os.File{programEnd}
	startProgram(t, command)
	lines := bufio.NewScanner(responses)
	return sentinelClient{name, func(line string) string {
		fmt.Fprintln(stdin, line)
		responses.SetReadDeadline(time.Now().Add(waitTimeout))
		if !lines.Scan() {
			return fmt.Sprint("error the program does not respond: ", lines.Err())
		}
		return lines.Text()
	}}
}

func goRedisSentinelClient(t *testing.T) sentinelClient {
	var client *goredis.Client
	disconnect := func() {
		if client != nil {
			client.Close()
		}
	}
	t.Cleanup(disconnect)
	return sentinelClient{"go-redis", func(line string) string {
		if words := strings.Fields(line); words[0] == "connect" {
			disconnect()
			o := &goredis.FailoverOptions{
				MasterName: "hydrastore", SentinelAddrs: strings.Split(words[1], ","), Password: words[2],
			}
			switch words[3] {
			case "password":
				o.SentinelPassword = o.Password
			case "tuned":
				o.DialerRetries = 1
			}
			client = goredis.NewFailoverClient(o)
			return "connected"
		}
		info, err := client.InfoMap(t.Context(), "server").Result()
		if err == nil {
			err = client.Set(t.Context(), "go-redis", "1", 0).Err()
		}
		if err != nil {
			return "error " + err.Error()
		}
		return info["Server"]["tcp_port"]
	}}
}
