package e2e_test

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
)

// theft is one server and the data that an attacker could copy from it.
type theft struct {
	*cluster
	backend     func(int, fields)
	store       storelog.Store // the raw records; nil = Raft
	application *goredis.Options
	planted     map[string]string // secret: its kind
}

func TestEncryption_PlantedSecretsAreFoundNowhere(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"boltdb", "wal", "local"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name != "boltdb" && !testutil.Integration {
				t.Skip("repeats the test for another storage: run it with -tags integration")
			}
			newTheft(t, func(_ int, settings fields) {
				if name == "local" {
					stateless(settings, fields{"type": "local"})
					return
				}
				settings["node"].(fields)["log_store"] = name
			}).wantNoSecretsFound()
		})
	}
}

// newTheft prepares a server whose storage is configured by backend.
func newTheft(t *testing.T, backend func(int, fields)) *theft {
	x := &theft{cluster: &cluster{t: t, dir: shortDir(t), redis: true}, backend: backend, planted: map[string]string{}}
	s := x.allocateNode()
	s.environ = append(s.environ, "TMPDIR="+x.dir)
	return x
}

// wantNoSecretsFound first runs without encryption, as the control. It then turns encryption on for the same data,
// rotates the key, and starts with wrong keys.
func (x *theft) wantNoSecretsFound() {
	t := x.t
	x.control()
	keys := filepath.Join(t.TempDir(), "keys")
	for _, change := range []string{"init --existing-data", "rotate"} {
		x.run(0, "encryption "+change+" "+keys)
		x.rotateTo(keys)
		x.plant()
		x.run(0, "backup "+x.dir+"/backup")
		x.nodes[0].kill()
		if found := x.search(x.copyOf(x.dir), ""); len(found) > 0 {
			t.Errorf("after encryption %s: found %v", change, found)
		}
	}
	x.wrongKeys()
	x.start(fields{"keys_file": keys}).awaitReady()
	x.wantSessions()
	x.run(0, "restore --sessions keep "+x.dir+"/backup")
	x.wantSessions()
}

func (x *theft) check(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// start starts the server with these encryption settings; nil = none.
func (x *theft) start(keys fields) *server {
	x.configureKeys(keys)
	x.nodes[0].start()
	return x.nodes[0]
}

func (x *theft) configureKeys(keys fields) {
	x.changes = func(i int, settings fields) {
		x.backend(i, settings)
		withAudit(i, settings)
		settings["encryption"] = keys
		if keys == nil {
			delete(settings, "encryption")
			settings["protocols"].(fields)["redis"].(fields)["allow_unencrypted"] = true
		}
	}
	x.configure(0, x.peers(), 1)
}

func (x *theft) run(want int, line string) string {
	x.t.Helper()
	environ := []string{"TMPDIR=" + x.dir, "HYDRASTORE_SOCKET=" + x.nodes[0].dir + "/operator.sock"}
	out := command{args: words(line), environ: environ}.run(x.t)
	if out.code != want {
		x.t.Fatalf("%s: got exit code %d, want %d\n%s", line, out.code, want, out.stderr)
	}
	return out.stdout + out.stderr
}

func (x *theft) awaitLog(text string) {
	x.t.Helper()
	testutil.Eventually(x.t, text, func() error {
		if !strings.Contains(x.nodes[0].log(), text) {
			return errors.New("not logged")
		}
		return nil
	})
}

func (x *theft) do(args ...any) any {
	x.t.Helper()
	client := goredis.NewClient(new(*x.application))
	defer client.Close()
	reply, err := client.Do(x.t.Context(), args...).Result()
	x.check(err)
	return reply
}

// The numbers of kinds of planted secrets in the log, and in the state.
const loggedKinds, storedKinds = 9, 7

func (x *theft) plant() {
	secret := func(kind string) string {
		text := rand.Text() + "abcdef"
		x.planted[text] = kind
		return text
	}
	id := secret("session ID")
	x.do("SET", "sess:"+id, annsSession(id), "EX", 3600)
	x.do("SET", "sess:"+secret("session name"), annsSession("other"), "EX", 3600)
	x.do("SADD", "index", secret("set member"))
	x.do("HSET", "tokens", secret("hash field"), secret("hash value"))
	x.do("SET", "lock:"+secret("key name")+":x", 1)
	x.do("SCRIPT", "LOAD", "return '"+secret("script")+"'")
	x.do("PUBLISH", "logouts", secret("message"))
	x.do("SET", "deleted", secret("deleted value"))
	x.do("DEL", "deleted")
}

func (x *theft) wantSessions() {
	for id, kind := range x.planted {
		if kind == "session ID" && x.do("GET", "sess:"+id) != annsSession(id) {
			x.t.Error("a session has changed")
		}
	}
}

func (x *theft) control() {
	s := x.start(nil)
	s.awaitReady()
	x.awaitLog("stored data and backups are not encrypted")
	x.application = x.addApplication("shop")
	x.plant()
	want := func(dir, name string, kinds int) {
		if found := x.search(x.copyOf(dir), name); len(found) != kinds {
			x.t.Errorf("without encryption, %s %s has %v, want %d kinds", dir, name, found, kinds)
		}
	}
	want(s.dir, "", loggedKinds)
	x.run(0, "backup "+x.dir+"/backup")
	want(x.dir+"/backup", "backup", storedKinds)
	if x.store == nil { // package storelog tests the snapshots in a store, which take thousands of entries
		x.forceSnapshot()
		want(s.dir+"/snapshots", "state.bin", storedKinds)
	}
	s.kill()
}

func (x *theft) forceSnapshot() {
	for i := range 65 {
		x.do("SET", "filler", fmt.Sprint(i)+strings.Repeat(".", 1<<20))
	}
	testutil.Eventually(x.t, "a snapshot", func() error {
		if done, _ := filepath.Glob(x.nodes[0].dir + "/snapshots/*[0-9]"); len(done) == 0 {
			return fs.ErrNotExist
		}
		return nil
	})
}

// rotateTo re-encrypts with the first key of the file, removes the other keys, and restarts.
func (x *theft) rotateTo(file string) {
	keys, err := encryption.ReadKeyFile(file)
	x.check(err)
	x.start(fields{"keys_file": file}).awaitReady()
	testutil.Eventually(x.t, "re-encryption", func() error {
		for line := range strings.Lines(x.nodes[0].log()) {
			if strings.Contains(line, "re-encryption finished") && strings.Contains(line, keys.ID()) {
				return nil
			}
		}
		return errors.New("not logged")
	})
	x.nodes[0].kill()
	text, err := os.ReadFile(file)
	x.check(err)
	x.check(os.WriteFile(file, bytes.Split(text, []byte("\n"))[1], 0o600))
	x.start(fields{"keys_file": file}).awaitReady()
	if out := x.run(2, "restore --sessions drop "+x.dir+"/backup"); !strings.Contains(out, "encryption.keys_file") {
		x.t.Errorf("restore of a backup whose key was removed: %s", out)
	}
	x.wantSessions()
}

func (x *theft) wrongKeys() {
	s, want := x.nodes[0], encryption.ErrKey.Error()
	before := x.copyOf(s.dir)
	for _, keys := range []fields{nil, {"keys": []string{encryption.NewKey(), encryption.None}}} {
		x.configureKeys(keys)
		if out := x.run(1, "server --config "+s.config); !strings.Contains(out, want) {
			x.t.Errorf("got %s, want %q", out, want)
		}
	}
	if x.store == nil {
		if out := x.run(1, "recover --yes --data-dir "+s.dir+" "+x.dir+"/backup"); !strings.Contains(out, want) {
			x.t.Errorf("recover without the key: %s", out)
		}
	}
	after := x.copyOf(s.dir)
	if x.store != nil { // the audit log opens before the store responds
		mark := filepath.Join(s.dir, "audit.mark")
		after[mark] = before[mark]
	}
	if !maps.EqualFunc(before, after, bytes.Equal) {
		x.t.Error("a start with a wrong key changed the data")
	}
}

// copyOf returns the files below dir and the records of the store, by name. It decompresses backups.
func (x *theft) copyOf(dir string) map[string][]byte {
	all := map[string][]byte{}
	x.check(filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			all[name], err = os.ReadFile(name)
		}
		_, body, _ := bytes.Cut(all[name], []byte("\n"))
		if packed, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
			all[name+" decompressed"], _ = io.ReadAll(packed) // fails at the checksum
		}
		if errors.Is(err, fs.ErrNotExist) { // renamed by a running server
			return nil
		}
		return err
	}))
	for after, more := "", x.store != nil; more; more = after != "" {
		page, next, err := x.store.Scan(x.t.Context(), after, 100)
		x.check(err)
		for _, r := range page {
			all[r.Name] = append([]byte(r.Name), r.Value...)
		}
		after = next
	}
	return all
}

// search looks into the files whose name contains part. It returns one file for each kind of secret that it finds.
func (x *theft) search(files map[string][]byte, part string) map[string]string {
	found := map[string]string{}
	for name, content := range files {
		for secret, kind := range x.planted {
			if strings.Contains(name, part) && bytes.Contains(content, []byte(secret)) {
				found[kind] = name
			}
		}
	}
	return found
}
