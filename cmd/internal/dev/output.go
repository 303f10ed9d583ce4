package dev

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// printer writes the command's output.
type printer struct{ w io.Writer }

func (s *printer) line(format string, args ...any) { fmt.Fprintf(s.w, format+"\n", args...) }

func (s *printer) nodes(c *cluster) {
	s.line("Three nodes in this process:\n")
	for _, p := range c.layouts {
		s.line("  %-6s  %-22s  peers %-16s  gossip %s", p.name, p.url(), p.peer, p.gossip)
	}
	s.line("")
}

func (s *printer) ready(leader string, took time.Duration) {
	s.line("ready after %v; the leader is %s\n", took.Round(10*time.Millisecond), leader)
}

func (s *printer) console(address string) {
	s.line("  console      %s  (log in as %s)", address, adminUser)
}

func (s *printer) users(adminPassword string, printed bool) {
	password := "as in HYDRASTORE_ADMIN_PASSWORD"
	if printed {
		password = adminPassword
	}
	s.line("  user %-6s  password %s", adminUser, password)
	s.line("  user %-6s  password %s\n", demoUser, demoPassword)
}

func (s *printer) application(address string) {
	s.line("\nFor an application that keeps sessions in Redis, replace its Redis URL with:\n")
	s.line("  REDIS_URL=%s", address)
}

func (s *printer) pages(address string) {
	s.line("\nIn a browser, as the user %s: %s", demoUser, address)
}

func (s *printer) step(ok bool, what, outcome string, took time.Duration) {
	mark := "ok  "
	if !ok {
		mark = "FAIL"
	}
	s.line("  %s  %-18s  %s  (%v)", mark, what, outcome, took.Round(100*time.Microsecond))
}

// summary prints the result of a run with --once.
func (s *printer) summary(checked error) error {
	if checked == nil {
		s.line("\nall checks passed")
	}
	return checked
}

// curlExamples prints commands that repeat the checks by hand.
func (s *printer) curlExamples(c *cluster, dataFlag, dir string) {
	one, two, three := c.layouts[0].url(), c.layouts[1].url(), c.layouts[2].url()
	others, out := "# the other nodes accept the key", "# log out at "+c.layouts[1].name+"; all nodes then reject the key"
	at := two
	if c.localSessions {
		others, out, at = "# the other nodes reject the key: sessions are node-local",
			"# log out; this node then rejects the key, too", one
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
		"hydrastore cluster members --socket " + c.socketPath(0),
	}
	if c.audit != "-" {
		lines = append(
			lines,
			"",
			"# search the audit log",
			"hydrastore audit --of-user "+demoUser+" "+c.audit,
		)
	}
	s.line("\nTry it yourself:\n")
	for _, line := range lines {
		s.line("%s", strings.TrimRight("  "+line, " "))
	}
	s.line("")
	lifetime := "is removed on exit"
	if dataFlag != "" {
		lifetime = "stays"
	}
	s.line("Press Ctrl-C to stop. The data is in %s, which %s.", dir, lifetime)
}
