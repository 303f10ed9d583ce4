//go:build integration

package chart_test

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	chartDir    = "../../deploy/helm/hydrastore"
	image       = "--set=image.repository=registry.example.com/hydrastore"
	allFeatures = "--values=testdata/all-features.yaml"
	plaintext   = "--set=tls.plaintext=true"
)

// manifest has the fields that determine a node's configuration, and which clients reach it.
type manifest struct {
	Kind string
	Data map[string]string
	Spec struct {
		Template podTemplate
		Ingress  []struct {
			From  []map[string]any
			Ports []struct{ Port int }
		}
	}
}

type podTemplate struct {
	Metadata struct{ Annotations map[string]string }
	Spec     struct {
		Containers []struct {
			Env []struct {
				Name, Value string
				ValueFrom   struct {
					ConfigMapKeyRef struct{ Key string } `yaml:"configMapKeyRef"`
					SecretKeyRef    struct{ Key string } `yaml:"secretKeyRef"`
				} `yaml:"valueFrom"`
			}
		}
		Volumes []struct {
			Projected struct {
				Sources []struct {
					Secret struct{ Items []struct{ Key, Path string } }
				}
			}
		}
	}
}

func helm(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	for _, dir := range []string{chartDir, "testdata"} { // the test cache tracks only files that this process reads
		if err := fs.WalkDir(os.DirFS(dir), ".", func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			t.Fatal(err)
		}
	}
	return exec.CommandContext(t.Context(), testutil.RequireProgram(t, testutil.ToolPath("helm", "bin", "helm")), args...)
}

func mustRun(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", c, err, out, &stderr)
	}
	return string(out)
}

// render returns the chart's manifests as text, and the last one of each kind.
func render(t *testing.T, flags ...string) (string, map[string]manifest) {
	t.Helper()
	text := mustRun(t, helm(t, slices.Concat([]string{"template", "sessions", chartDir, image}, flags)...))
	byKind := map[string]manifest{}
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var m manifest
		if err := decoder.Decode(&m); errors.Is(err, io.EOF) {
			return text, byKind
		} else if err != nil {
			t.Fatal(err)
		}
		byKind[m.Kind] = m
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// secretEntries generates valid contents for the entries of the chart's Secrets, except for the accounts' keys.
func secretEntries(t *testing.T, binary string) map[string]string {
	t.Helper()
	dir := t.TempDir()
	hydrastore := func(args string) string {
		c := exec.CommandContext(t.Context(), binary, strings.Fields(args)...)
		c.Dir = dir
		return mustRun(t, c)
	}
	hydrastore("encryption init encryption.keys")
	hydrastore("cert ca")
	hydrastore("cert node sessions")
	entries := map[string]string{
		"gossip.keys": hydrastore("cluster key"), "password": rand.Text(), "passphrase": rand.Text(),
	}
	for entry, file := range map[string]string{
		"encryption.keys": "encryption.keys", "ca.crt": "ca.pem", "tls.crt": "sessions.pem", "tls.key": "sessions.key",
	} {
		content, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		entries[entry] = string(content)
	}
	return entries
}

// mountFirstPod writes the files of the first pod's /etc/hydrastore to a directory, and returns its environment.
func mountFirstPod(t *testing.T, byKind map[string]manifest, secrets map[string]string) (environ []string) {
	t.Helper()
	dir, data, pod := t.TempDir(), byKind["ConfigMap"].Data, byKind["StatefulSet"].Spec.Template.Spec
	expand := strings.NewReplacer("/etc/hydrastore", dir, "$(POD_NAME)", "sessions-hydrastore-0", "$(POD_IP)", "10.0.0.7")
	writeFile(t, filepath.Join(dir, "hydrastore.yaml"), expand.Replace(data["hydrastore.yaml"]))
	for _, source := range pod.Volumes[0].Projected.Sources {
		for _, item := range source.Secret.Items {
			content := secrets[item.Key]
			if item.Key == "key" {
				content = fmt.Sprintf("%x", sha256.Sum256([]byte(rand.Text())))
			}
			writeFile(t, filepath.Join(dir, item.Path), content)
		}
	}
	for _, v := range pod.Containers[0].Env {
		referenced := data[v.ValueFrom.ConfigMapKeyRef.Key] + secrets[v.ValueFrom.SecretKeyRef.Key]
		environ = append(environ, v.Name+"="+expand.Replace(v.Value)+referenced)
	}
	return environ
}

func TestChart_IsValidForKubernetesAndHydrastore(t *testing.T) {
	t.Parallel()
	validator := testutil.RequireProgram(t, testutil.ToolPath("chart", "venv", "bin", "kubernetes-validate"))
	binary, err := testutil.BuildHydrastore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	secrets := secretEntries(t, binary)
	for name, flag := range map[string]string{
		"defaults": plaintext, "all features": allFeatures,
		"one node": plaintext + ",replicas=1,persistence.enabled=false,config.audit.file=-,config.audit.max_size=0",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustRun(t, helm(t, "lint", "--strict", chartDir, image, flag))
			text, byKind := render(t, flag)
			file := filepath.Join(t.TempDir(), "manifests.yaml")
			writeFile(t, file, text)
			mustRun(t, exec.CommandContext(t.Context(), validator, "--strict", file))
			check := exec.CommandContext(t.Context(), binary, "config", "check")
			check.Env = mountFirstPod(t, byKind, secrets)
			if out := mustRun(t, check); !strings.Contains(out, "node sessions-hydrastore-0 of cluster hydrastore, API :8700") {
				t.Errorf("config check: %s", out)
			}
		})
	}
}

// A restart of the only node during a scale-up would lose its data if it has no volume.
func TestChart_RestartsPodsForSettingsButNotForScaling(t *testing.T) {
	t.Parallel()
	pod := func(flag string) podTemplate {
		_, byKind := render(t, plaintext, flag)
		return byKind["StatefulSet"].Spec.Template
	}
	one := pod("--set=replicas=1")
	if five := pod("--set=replicas=5"); !reflect.DeepEqual(one, five) {
		t.Errorf("scaling changes the pods from %+v to %+v", one, five)
	}
	if reflect.DeepEqual(one, pod("--set=config.log.level=debug")) {
		t.Error("a changed setting does not change the pods")
	}
}

func TestChart_RejectsInvalidValues(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"image.repository=":                             "no image is published",
		"replicas=2":                                    "replicas",
		"tls.plaintext=false":                           "tls.plaintext=true",
		"tls.secret=api-tls":                            "either",
		"sentinel.enabled=true":                         "Redis port",
		"serviceMonitor.enabled=true":                   "networkPolicy.admins",
		"replica=3":                                     "replica",
		"memory=128Mi":                                  "memory",
		"applications.shop.framework=express":           "secret",
		"config.encryption.passphrase=example":          "ConfigMap",
		"apiKeys.root.secret=a,apiKeys.root.role=admin": "role",
	} {
		out, err := helm(t, "template", chartDir, image, plaintext, "--set="+value).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v, %.200s; want an error with %q", value, err, out, want)
		}
	}
}

// If the ServiceMonitor selected both Services, each node would be scraped twice.
func TestChart_ServiceMonitorSelectsOneService(t *testing.T) {
	t.Parallel()
	text, byKind := render(t, allFeatures, "--set=serviceMonitor.enabled=true")
	if _, found := byKind["ServiceMonitor"]; !found || strings.Count(text, "app.kubernetes.io/component: peers") != 2 {
		t.Errorf("want a ServiceMonitor and one Service with its label, got:\n%s", text)
	}
}

func TestChart_NetworkPolicyAdmitsOnlyListedPods(t *testing.T) {
	t.Parallel()
	// Each rule is the number of its sources, and its ports. The first is for the nodes, the second for admins.
	for want, flags := range map[string][]string{
		"1[] 1[{8704}] 1[{8700}]":                {plaintext},
		"1[] 1[{8704}]":                          {plaintext, "--set-json=networkPolicy.clients=[]"},
		"1[] 2[{8704}] 1[{8700} {8703} {26379}]": {allFeatures},
	} {
		_, byKind := render(t, flags...)
		var rules []string
		for _, rule := range byKind["NetworkPolicy"].Spec.Ingress {
			rules = append(rules, fmt.Sprintf("%d%v", len(rule.From), rule.Ports))
		}
		if got := strings.Join(rules, " "); got != want {
			t.Errorf("%v: got the rules %s, want %s", flags, got, want)
		}
	}
}

func TestChart_OpensRedisPortOnlyForApplications(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]bool{
		"replicas=3": false, "applications.shop.secret=shop-key": true, "redis.alwaysOpen=true": true,
	} {
		if text, _ := render(t, plaintext, "--set="+value); strings.Contains(text, "8703") != want {
			t.Errorf("%s: got the Redis port: %v, want %v", value, !want, want)
		}
	}
}

func TestChart_KeepsAdminPortInsideKubernetes(t *testing.T) {
	t.Parallel()
	text, byKind := render(t, allFeatures, "--set=serviceMonitor.enabled=true")
	for document := range strings.SplitSeq(text, "\n---\n") {
		if strings.Contains(document, "type: LoadBalancer") && strings.Contains(document, "8704") {
			t.Errorf("a load balancer has the admin port:\n%s", document)
		}
	}
	for _, want := range []string{"type: LoadBalancer", "- port: admin\n", "HYDRASTORE_ENCRYPTION_PASSPHRASE"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in the manifests", want)
		}
	}
	for _, want := range []string{"admin_listen: :8704", "file: /var/lib/hydrastore/audit.log"} {
		if config := byKind["ConfigMap"].Data["hydrastore.yaml"]; !strings.Contains(config, want) {
			t.Errorf("want %q in:\n%s", want, config)
		}
	}
}
