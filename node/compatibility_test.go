package node_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

// Later releases must read what a release has written. docs/compatibility.md explains what that means before the first
// release, and how to regenerate these files.
var writeCompatibility = flag.Bool("update", false, "regenerate the files in testdata/compatibility")

const (
	compatibility   = "testdata/compatibility/"
	savedDataDir    = compatibility + "datadir.tar.gz" // a stopped node's data directory: a snapshot and the log after it
	savedBackup     = compatibility + "cluster.backup"
	savedKeys       = compatibility + "keys.json" // of the sessions that both hold
	savedMessages   = compatibility + "messages.txt"
	savedSessions   = 8
	savedAttributes = `{"cart":[1,2]}`
)

// allowPermanent allows the saved sessions, which must never expire.
func allowPermanent(_ int, c *node.Config) {
	p := session.DefaultPolicy()
	p.PermanentAllowed = true
	c.Policies = []session.Policy{p}
}

// A node starts from the data directory of an earlier version, then restores a backup of that version.
func TestCompatibility_DataDir(t *testing.T) {
	t.Parallel()
	if *writeCompatibility {
		writeDataDir(t)
	}
	var keys []string
	text, err := os.ReadFile(savedKeys)
	if err != nil || json.Unmarshal(text, &keys) != nil || len(keys) != savedSessions {
		t.Fatalf("%s: %d keys, %v", savedKeys, len(keys), err)
	}
	dir := t.TempDir()
	unpack(t, savedDataDir, dir)
	c := startCluster(t, 1, func(i int, config *node.Config) {
		allowPermanent(i, config)
		config.Cluster.Dir = dir
	})
	wantSaved := func(from string) {
		t.Helper()
		for i, text := range keys {
			key, err := session.ParseKey(text)
			if err != nil {
				t.Fatal(err)
			}
			checked, err := c.nodes[0].Peek(t.Context(), session.Call{Key: key})
			if err != nil || checked.User != fmt.Sprint("user-", i) || string(checked.Attributes["cart"]) != "[1,2]" {
				t.Errorf("%s: session %d: %q %v, %v", from, i, checked.User, checked.Attributes, err)
			}
		}
		if _, err := c.nodes[0].Login(t.Context(), session.Call{}, session.Login{User: "admin",
			Password: adminPassword}); err != nil {
			t.Errorf("%s: log in: %v", from, err)
		}
	}
	wantSaved("the data directory")
	file, err := os.Open(savedBackup)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := c.nodes[0].Restore(t.Context(), session.Call{Operator: true}, file,
		session.RestoreOptions{Sessions: session.KeepSessions}); err != nil {
		t.Fatal(err)
	}
	wantSaved("the backup")
}

// writeDataDir runs a node and saves its data directory and a backup.
func writeDataDir(t *testing.T) {
	t.Helper()
	const beforeSnapshot = savedSessions / 2
	c := startCluster(t, 1, func(i int, config *node.Config) {
		allowPermanent(i, config)
		config.Cluster.SnapshotCommands = beforeSnapshot
	})
	operator, keys := session.Call{Operator: true}, []string{}
	for i := range savedSessions {
		if i == beforeSnapshot {
			testutil.Eventually(t, "a snapshot", func() error {
				found, err := filepath.Glob(filepath.Join(c.dirs[0], "snapshots", "*", "state.bin"))
				if err == nil && len(found) == 0 {
					return errors.New("there is none")
				}
				return err
			})
		}
		attributes := session.Attributes{}
		if err := json.Unmarshal([]byte(savedAttributes), &attributes); err != nil {
			t.Fatal(err)
		}
		issued, err := c.nodes[0].Login(
			t.Context(),
			operator,
			session.Login{User: fmt.Sprint("user-", i), Trusted: true, Permanent: true, Attributes: attributes},
		)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, issued.Key.Reveal())
	}
	saved, err := c.nodes[0].Backup(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	err = saved.WriteBackup(&file)
	if saved.Release(); err != nil {
		t.Fatal(err)
	}
	c.stop(0)
	text, err := json.Marshal(keys)
	if err != nil {
		t.Fatal(err)
	}
	write(t, savedBackup, file.Bytes())
	write(t, savedKeys, append(text, '\n'))
	write(t, savedDataDir, pack(t, c.dirs[0]))
}

func write(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, content, 0o644)); err != nil {
		t.Fatal(err)
	}
}

func pack(t *testing.T, dir string) []byte {
	t.Helper()
	var out bytes.Buffer
	packed, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	files := tar.NewWriter(packed)
	err = files.AddFS(os.DirFS(dir))
	if err := errors.Join(err, files.Close(), packed.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func unpack(t *testing.T, name, dir string) {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(unpacked); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil || !fs.ValidPath(strings.TrimSuffix(h.Name, "/")) {
			t.Fatalf("%s: %v", h.Name, err)
		}
		to := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.FileInfo().IsDir() {
			err = os.MkdirAll(to, 0o700)
		} else {
			content, failed := io.ReadAll(files)
			err = errors.Join(failed, os.MkdirAll(filepath.Dir(to), 0o700), os.WriteFile(to, content, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// The peer messages of an earlier version, with every field set, must still decode. A removed, renumbered or retyped
// field would break mixed-version clusters.
func TestCompatibility_Messages(t *testing.T) {
	t.Parallel()
	if *writeCompatibility {
		var all []string
		for _, file := range []protoreflect.FileDescriptor{nodepb.File_nodepb_node_proto, clusterpb.File_cluster_proto} {
			for i := range file.Messages().Len() {
				name := file.Messages().Get(i).FullName()
				encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(fullMessage(t, name))
				if err != nil {
					t.Fatal(err)
				}
				all = append(all, fmt.Sprintf("%s %s\n", name, hex.EncodeToString(encoded)))
			}
		}
		slices.Sort(all)
		write(t, savedMessages, []byte(strings.Join(all, "")))
	}
	text, err := os.ReadFile(savedMessages)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
		encoded, err := hex.DecodeString(digits)
		if err != nil {
			t.Fatal(err)
		}
		got := newMessage(t, protoreflect.FullName(name))
		if err := proto.Unmarshal(encoded, got); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		// Newer fields are not in the file. All others must have their original values.
		want := fullMessage(t, protoreflect.FullName(name))
		want.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
			if !got.ProtoReflect().Has(f) {
				want.ProtoReflect().Clear(f)
			}
			return true
		})
		if !proto.Equal(got, want) {
			t.Errorf("%s is read as\n%v, want\n%v", name, got, want)
		}
	}
}

func newMessage(t *testing.T, name protoreflect.FullName) proto.Message {
	t.Helper()
	kind, err := protoregistry.GlobalTypes.FindMessageByName(name)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return kind.New().Interface()
}

// fullMessage returns a message with each field set to a value derived from its number.
func fullMessage(t *testing.T, name protoreflect.FullName) proto.Message {
	t.Helper()
	m := newMessage(t, name)
	fields := m.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		value := fieldValue(t, f)
		if f.IsList() {
			m.ProtoReflect().Mutable(f).List().Append(value)
			continue
		}
		m.ProtoReflect().Set(f, value)
	}
	return m
}

func fieldValue(t *testing.T, f protoreflect.FieldDescriptor) protoreflect.Value {
	t.Helper()
	n := 100 + int(f.Number())
	switch f.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(fmt.Sprint("text ", n))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(fmt.Sprint("bytes ", n)))
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	case protoreflect.Uint64Kind:
		return protoreflect.ValueOfUint64(uint64(n))
	case protoreflect.Sint64Kind, protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(int64(-n))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(f.Enum().Values().Get(1).Number())
	case protoreflect.MessageKind:
		return protoreflect.ValueOfMessage(fullMessage(t, f.Message().FullName()).ProtoReflect())
	}
	t.Fatalf("%s has a kind that this test does not know: %v", f.FullName(), f.Kind())
	return protoreflect.Value{}
}
