package dev

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// printer writes the command's output.
type printer struct{ w io.Writer }

func (s *printer) printLine(format string, args ...any) { fmt.Fprintf(s.w, format+"\n", args...) }

func (s *printer) printNodes(c *cluster) {
	s.printLine("Three nodes in this process:\n")
	for _, p := range c.layouts {
		gossip := p.gossip
		if gossip == freePort { // gossip starts once the cluster has formed
			gossip = "on a free port"
		}
		s.printLine("  %-6s  %-22s  peers %-16s  gossip %s", p.name, p.url(), p.peer, gossip)
	}
	s.printLine("")
}

func (s *printer) printReady(leader string, took time.Duration) {
	s.printLine("ready after %v; the leader is %s\n", took.Round(10*time.Millisecond), leader)
}

func (s *printer) printConsoleURL(address string) {
	s.printLine("  console      %s  (log in as %s)", address, adminUser)
}

func (s *printer) printDemoCredentials(adminPassword string, showAdminPassword bool) {
	password := "as in HYDRASTORE_ADMIN_PASSWORD"
	if showAdminPassword {
		password = adminPassword
	}
	s.printLine("  user %-6s  password %s", adminUser, password)
	s.printLine("  user %-6s  password %s\n", demoUser, demoPassword)
}

func (s *printer) printDemoRedisURL(address string) {
	s.printLine("\nFor an application that keeps sessions in Redis, replace its Redis URL with:\n")
	s.printLine("  REDIS_URL=%s", address)
}

func (s *printer) printSentinels(c *cluster, masterName string) {
	var addresses []string
	for _, p := range c.layouts {
		addresses = append(addresses, p.sentinel)
	}
	s.printLine("\nWith Redis Sentinel, use the same key, the master %s and %s", masterName, strings.Join(addresses, ","))
}

func (s *printer) printLoginPagesURL(address string) {
	s.printLine("\nIn a browser, as the user %s: %s", demoUser, address)
}

func (s *printer) printCheckResult(ok bool, what, outcome string, took time.Duration) {
	mark := "ok  "
	if !ok {
		mark = "FAIL"
	}
	s.printLine("  %s  %-18s  %s  (%v)", mark, what, outcome, took.Round(100*time.Microsecond))
}

// printSummary prints the result of a run with --once.
func (s *printer) printSummary(checkErr error) error {
	if checkErr == nil {
		s.printLine("\nall checks passed")
	}
	return checkErr
}

// printCurlExamples prints commands that repeat the checks by hand.
func (s *printer) printCurlExamples(c *cluster, dataFlag, dir string) {
	one, two, three := c.layouts[0].url(), c.layouts[1].url(), c.layouts[2].url()
	others, out := "# the other nodes accept the key", "# log out at "+c.layouts[1].name+"; all nodes then reject the key"
	at := two
	if c.localSessions {
		others = "# the other nodes reject the key: sessions are node-local"
		out = "# log out; this node then rejects the key, too"
		at = one
	}
	lines := []string{
		"# log in at " + c.layouts[0].name + " and extract the key from the response",
		fmt.Sprintf(`KEY=$(curl -s %s/v1/sessions -H 'Content-Type: application/json' \`, one),
		fmt.Sprintf(`  -d '{"user":"%s","password":"%s"}' | grep -o 'hs_[A-Za-z0-9_-]*')`, demoUser, demoPassword),
		"",
		others,
		fmt.Sprintf(`curl -s %s/v1/session -H "Authorization: Bearer $KEY"`, two),
		fmt.Sprintf(`curl -s %s/v1/session -H "Authorization: Bearer $KEY"`, three),
		"",
		out,
		fmt.Sprintf(`curl -s -X DELETE %s/v1/session -H "Authorization: Bearer $KEY"`, at),
		fmt.Sprintf(`curl -s %s/v1/session -H "Authorization: Bearer $KEY"`, one),
		"",
		"# list the members through a node's operator socket, without a password",
		"hydrastore cluster members --socket " + c.operatorSocketPath(0),
	}
	if c.audit != "-" {
		lines = append(
			lines,
			"",
			"# search the audit log",
			"hydrastore audit --of-user "+demoUser+" "+c.audit,
		)
	}
	s.printLine("\nTry it yourself:\n")
	for _, line := range lines {
		s.printLine("%s", strings.TrimRight("  "+line, " "))
	}
	s.printLine("")
	lifetime := "is removed on exit"
	if dataFlag != "" {
		lifetime = "stays"
	}
	s.printLine("Press Ctrl-C to stop. The data is in %s, which %s.", dir, lifetime)
}
