package dev

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// printer writes the command's output.
type printer struct{ w io.Writer }

func (pr *printer) printLine(format string, args ...any) { fmt.Fprintf(pr.w, format+"\n", args...) }

func (pr *printer) printNodes(c *cluster) {
	pr.printLine("Three nodes in this process:\n")
	for _, p := range c.layouts {
		gossip := p.gossip
		if gossip == freePort { // gossip starts once the cluster has formed
			gossip = "on a free port"
		}
		pr.printLine("  %-6s  %-22s  peers %-16s  gossip %s", p.name, p.url(), p.peer, gossip)
	}
	pr.printLine("")
}

func (pr *printer) printReady(leader string, took time.Duration) {
	pr.printLine("ready after %v; the leader is %s\n", took.Round(10*time.Millisecond), leader)
}

func (pr *printer) printConsoleURL(address string) {
	pr.printLine("  console      %s  (log in as %s)", address, adminUser)
}

func (pr *printer) printDemoCredentials(adminPassword string, showAdminPassword bool) {
	password := "as in HYDRASTORE_ADMIN_PASSWORD"
	if showAdminPassword {
		password = adminPassword
	}
	pr.printLine("  user %-6s  password %s", adminUser, password)
	pr.printLine("  user %-6s  password %s\n", demoUser, demoPassword)
}

func (pr *printer) printDemoRedisURL(address string) {
	pr.printLine("\nFor an application that keeps sessions in Redis, replace its Redis URL with:\n")
	pr.printLine("  REDIS_URL=%s", address)
}

func (pr *printer) printSentinels(c *cluster, masterName string) {
	var addresses []string
	for _, p := range c.layouts {
		addresses = append(addresses, p.sentinel)
	}
	pr.printLine("\nWith Redis Sentinel, use the same key, the master %s and %s", masterName, strings.Join(addresses, ","))
}

func (pr *printer) printLoginPagesURL(address string) {
	pr.printLine("\nIn a browser, as the user %s: %s", demoUser, address)
}

func (pr *printer) printCheckResult(ok bool, what, outcome string, took time.Duration) {
	mark := "ok  "
	if !ok {
		mark = "FAIL"
	}
	pr.printLine("  %s  %-18s  %s  (%v)", mark, what, outcome, took.Round(100*time.Microsecond))
}

// printSummary prints the result of a run with --once.
func (pr *printer) printSummary(checkErr error) error {
	if checkErr == nil {
		pr.printLine("\nall checks passed")
	}
	return checkErr
}

// printCurlExamples prints commands that repeat the checks by hand.
func (pr *printer) printCurlExamples(c *cluster, dataFlag, dir string) {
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
	pr.printLine("\nTry it yourself:\n")
	for _, line := range lines {
		pr.printLine("%s", strings.TrimRight("  "+line, " "))
	}
	pr.printLine("")
	lifetime := "is removed on exit"
	if dataFlag != "" {
		lifetime = "stays"
	}
	pr.printLine("Press Ctrl-C to stop. The data is in %s, which %s.", dir, lifetime)
}
