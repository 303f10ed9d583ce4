//go:build integration

package applications_test

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// documentedCAFile is where docs/tls.md keeps the cluster's CA.
const documentedCAFile = "/etc/ssl/hydrastore-ca.pem"

// Each library reaches a rediss:// URL with the settings of its row in docs/tls.md.
func TestClients_OverTLS(t *testing.T) {
	t.Parallel()
	testutil.RequireExternal(t, nil)
	files, err := testutil.NewCA().Issue(t.TempDir(), "localhost", time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	nodes := startNodeWithTLS(t, files)
	for app, library := range map[string]string{
		"node/express": "node-redis", "node/express-ioredis": "ioredis", "python/django": "redis-py",
		"python/flask-session": "redis-py", "go/scs": "redigo", "go/scs/goredis": "go-redis", "ruby/redis-rack": "redis-rb",
		"php/phpredis": "phpredis", "php/predis": "predis", "java/spring": "Lettuce",
	} {
		t.Run(app, func(t *testing.T) {
			t.Parallel()
			c := clients()[slices.IndexFunc(clients(), func(c client) bool { return path.Join(c.dir, c.variant) == app })]
			command, err := c.command(t, c.dir)
			testutil.RequireExternal(t, err)
			url := strings.Replace(nodes.add(t, c.id(), c.flags()...)[0], "127.0.0.1", "localhost", 1)
			where, settings := documentedTLSSettings(t, library)
			for _, setting := range settings {
				setting = strings.Replace(setting, documentedCAFile, files.CA, 1)
				switch where {
				case "environment":
					command.Env = append(command.Environ(), setting)
				case "end of the URL":
					url += setting
				case "`php.ini`":
					command.Args = append(command.Args, "-d", setting)
				case "`application.properties`":
					command.Args = append(command.Args, "--"+setting)
				}
			}
			b := startSite(t, command, []string{url}).browser(t)
			b.logIn("ann")
			if err := b.expect("the browser", b.post("/change")); err != nil {
				t.Error(err)
			}
			if got := nodes.operate(t, "session", "list", "--of-user", c.id()+"/ann"); !strings.Contains(got, "/ann") {
				t.Errorf("the node does not have the session: %s", got)
			}
		})
	}
}

// documentedTLSSettings returns the second column of a library's row, and the code in its third.
func documentedTLSSettings(t *testing.T, library string) (where string, settings []string) {
	t.Helper()
	for line := range strings.Lines(string(testutil.ReadFile(t, "../../docs/tls.md"))) {
		cells := strings.Split(line, " | ")
		if len(cells) != 3 || !strings.Contains(cells[0], library) {
			continue
		}
		for i, part := range strings.Split(cells[2], "`") {
			if i%2 == 1 {
				settings = append(settings, part)
			}
		}
		return cells[1], settings
	}
	t.Fatalf("docs/tls.md has no row for %s", library)
	return "", nil
}

// startNodeWithTLS starts a single node and waits until it is ready.
func startNodeWithTLS(t *testing.T, files testutil.CertFiles) *cluster {
	t.Helper()
	c := &cluster{t: t, heartbeatTimeout: 2 * time.Second, tls: files, nodes: []server{
		newServer(t),
	}}
	n := &c.nodes[0]
	n.config = c.configure(0, []string{n.peer})
	n.start(t)
	testutil.Eventually(t, "the node to be ready", func() error {
		_, err := c.tryOperate("health")
		return err
	})
	return c
}
