package config_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

const root = "../../.."

// Each container of docker-compose.yml gets valid settings that are consistent with the others.
func TestDeploy_ComposeFileIsValid(t *testing.T) {
	t.Parallel()
	var compose struct {
		Services map[string]struct {
			Environment map[string]string
			DependsOn   map[string]any `yaml:"depends_on"`
		}
	}
	if err := yaml.Unmarshal(readFile(t, "docker-compose.yml"), &compose); err != nil {
		t.Fatal(err)
	}
	required := regexp.MustCompile(`\$\{(\w+):\?[^}]*\}`) // secrets that "make up" generates
	balancer := compose.Services["haproxy"].Environment
	peers := map[string]bool{}
	var joins []string
	for name, service := range compose.Services {
		if !strings.HasPrefix(name, "hydrastore") {
			continue
		}
		var environ []string
		for key, value := range service.Environment {
			value = required.ReplaceAllString(value, encryption.NewKey())
			environ = append(environ, key+"="+value)
		}
		c, err := config.Load(config.Sources{Environ: environ, Hostname: hostname})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if c.Cluster.Name != name || c.Cluster.APIAddress != name+":8700" || c.Cluster.GossipAdvertise != name+":8702" ||
			len(c.Cluster.GossipKeys) != 1 || !c.Cluster.EncryptionKeys.Enabled() ||
			len(c.API.TrustedProxies) != 1 {
			t.Errorf("%s: got %+v", name, c)
		}
		if c.Protocols.RedisListen != ":8703" || !slices.Contains(slices.Collect(maps.Values(balancer)), name+":8703") {
			t.Errorf("%s: HAProxy does not pass the Redis protocol on to it: %v", name, balancer)
		}
		if !c.Audit.WritesToFile() || c.Audit.MaxBytes == 0 || filepath.Dir(c.Audit.File) != "/var/lib/hydrastore" {
			t.Errorf("%s has no size-limited audit log on its volume: %+v", name, c.Audit)
		}
		peers[c.Cluster.PeerAdvertise] = true
		joins = c.Cluster.Join
		if c.Cluster.BootstrapExpect != len(c.Cluster.Join) {
			t.Errorf("%s: expects %d servers, joins %v", name, c.Cluster.BootstrapExpect, c.Cluster.Join)
		}
	}
	for _, address := range joins {
		if !peers[address] {
			t.Errorf("the containers join %s, which is none of them: %v", address, peers)
		}
	}
	if len(peers) != 3 || len(compose.Services["haproxy"].DependsOn) != 3 {
		t.Errorf("got %d nodes, want 3 and HAProxy waiting for them", len(peers))
	}
}

// The containers' logs share a disk with the nodes' volumes.
func TestDeploy_ComposeLimitsLogs(t *testing.T) {
	t.Parallel()
	var compose struct {
		Services map[string]struct {
			Logging struct{ Options map[string]string }
		}
	}
	if err := yaml.Unmarshal(readFile(t, "docker-compose.yml"), &compose); err != nil || len(compose.Services) == 0 {
		t.Fatalf("got %d services and %v", len(compose.Services), err)
	}
	for name, service := range compose.Services {
		if service.Logging.Options["max-size"] == "" {
			t.Errorf("the log of %s has no max-size", name)
		}
	}
}

// A renamed setting must also be renamed in the deployment files.
func TestDeploy_VariablesExist(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Dockerfile", "docker-compose.yml", "scripts/compose", "docs/operations.md",
		"docs/membership.md", "docs/backup.md", "docs/troubleshooting.md", "docs/configuration.md", "README.md"} {
		for _, variable := range regexp.MustCompile(`HYDRASTORE_[A-Z][A-Z_]*[A-Z]`).FindAllString(string(readFile(t, name)), -1) {
			_, err := config.Load(config.Sources{Environ: []string{variable + "="}, Hostname: hostname})
			if err != nil && strings.Contains(err.Error(), "there is no such setting") {
				t.Errorf("%s names %s: %v", name, variable, err)
			}
		}
	}
}

// An operator who copies an example can later find out why a user was logged out.
func TestExamples_EnableAuditLog(t *testing.T) {
	t.Parallel()
	examples := 0
	for _, page := range []string{"README.md", "docs/configuration.md", "docs/membership.md", "docs/backends.md"} {
		for i, block := range strings.Split(string(readFile(t, page)), "```") {
			if i%2 == 0 || !strings.Contains(block, "bootstrap_expect:") {
				continue
			}
			examples++
			if !regexp.MustCompile(`(?m)^audit: \{file: .*max_size: `).MatchString(block) {
				t.Errorf("%s has a node configuration without an audit log:\n%s", page, block)
			}
		}
	}
	if examples < 2 {
		t.Errorf("found %d examples", examples)
	}
}

// The documented configurations are valid, apart from their missing certificate files.
func TestExamples_AreValid(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"docs/configuration.md", "docs/install.md"} {
		example := regexp.MustCompile("(?s)( *)```yaml\n(.*?)```").FindStringSubmatch(string(readFile(t, page)))
		if example == nil {
			t.Fatalf("%s has no example", page)
		}
		_, err := load(t, strings.ReplaceAll("\n"+example[2], "\n"+example[1], "\n"), nil, nil)
		var problems config.Problems
		if !errors.As(err, &problems) {
			t.Fatalf("%s: got %v, want the missing files as problems", page, err)
		}
		for _, p := range problems {
			if !strings.Contains(p.Text, "no such file") || p.Source.Line == 0 {
				t.Error(fmt.Errorf("%s: %v", page, p))
			}
		}
	}
}

// The configuration in the Debian package and the archives is valid, also with its commented-out suggestions.
func TestDeploy_PackagedConfigIsValid(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	if _, err := encryption.CreateKeyFile(keys, false); err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(readFile(t, "deploy/hydrastore.yaml")), "/etc/hydrastore/encryption.keys", keys)
	c, err := load(t, text, nil, nil)
	if err != nil || c.Cluster.Dir != "/var/lib/hydrastore" || !c.Audit.WritesToFile() || len(c.Warnings) != 0 ||
		!c.Cluster.EncryptionKeys.Enabled() {
		t.Errorf("got %+v, %v", c, err)
	}
	more := regexp.MustCompile(`(?m)^# (api:|  \S|protocols:)`).ReplaceAllString(text, "$1")
	_, err = load(t, more, nil, nil)
	var problems config.Problems
	if !errors.As(err, &problems) || len(problems) != 1 {
		t.Errorf("with its suggestions: got %v, want the certificate to be missing, and nothing else", err)
	}
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return text
}
