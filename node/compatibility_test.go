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
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// Later builds must read what a release has written; see docs/compatibility.md.
var writeRelease = flag.String("release", "", "write the fixtures of this release")

// The files of a release. The first three follow "plain" or "encrypted".
const (
	savedDataDir  = ".tar.gz" // a stopped node's data directory: a snapshot and the log after it
	savedBackup   = ".backup"
	savedKeys     = ".json" // of the sessions that both hold
	savedMessages = "messages.txt"
)

const (
	savedSessions   = 8
	savedAttributes = `{"cart":[1,2]}`
)

// configureSavedNode sets the encryption key, and allows the saved sessions, which must never expire.
func configureSavedNode(t *testing.T, c *node.Config, key string) {
	p := contract.DefaultPolicy()
	p.PermanentAllowed = true
	keys, err := encryption.ParseKeyring(key)
	if err != nil {
		t.Fatal(err)
	}
	c.Policies, c.Cluster.EncryptionKeys = []session.Policy{p}, keys
}

// A node starts from the data directory of a release, then restores a backup of that release.
func TestCompatibility_DataDir(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"plain": encryption.None, "encrypted": testutil.ReleaseEncryptionKey} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testutil.ForEachRelease(t, *writeRelease,
				func(t *testing.T, dir string) { writeDataDir(t, filepath.Join(dir, name), key) },
				func(t *testing.T, dir string) { readDataDir(t, filepath.Join(dir, name), key) })
		})
	}
}

// readDataDir checks the files whose paths start with base.
func readDataDir(t *testing.T, base, encryptionKey string) {
	var keys []string
	if err := json.Unmarshal(testutil.ReadFile(t, base+savedKeys), &keys); err != nil || len(keys) != savedSessions {
		t.Fatalf("%s: %d keys, %v", base+savedKeys, len(keys), err)
	}
	dir := t.TempDir()
	unpack(t, base+savedDataDir, dir)
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		configureSavedNode(t, config, encryptionKey)
		config.Cluster.Dir = dir
	})
	wantSaved := func(from string) {
		t.Helper()
		for i, text := range keys {
			key, err := session.ParseKey(text)
			if err != nil {
				t.Fatal(err)
			}
			checked, err := c.nodes[0].Peek(t.Context(), contract.Call{Key: key})
			if err != nil || checked.User != fmt.Sprint("user-", i) || string(checked.Attributes["cart"]) != "[1,2]" {
				t.Errorf("%s: session %d: %q %v, %v", from, i, checked.User, checked.Attributes, err)
			}
		}
		if _, err := c.nodes[0].Login(t.Context(), contract.Call{}, session.Login{User: "admin",
			Password: adminPassword}); err != nil {
			t.Errorf("%s: log in: %v", from, err)
		}
	}
	wantSaved("the data directory")
	file := bytes.NewReader(testutil.ReadFile(t, base+savedBackup))
	if _, err := c.nodes[0].Restore(t.Context(), contract.Call{Operator: true}, file,
		session.RestoreOptions{Sessions: session.KeepSessions}); err != nil {
		t.Fatal(err)
	}
	wantSaved("the backup")
}

// writeDataDir runs a node and saves its data directory and a backup.
func writeDataDir(t *testing.T, base, encryptionKey string) {
	t.Helper()
	const beforeSnapshot = savedSessions / 2
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		configureSavedNode(t, config, encryptionKey)
		config.Cluster.SnapshotCommands = beforeSnapshot
	})
	operator, keys := contract.Call{Operator: true}, []string{}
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
	saved.Release()
	if err != nil {
		t.Fatal(err)
	}
	c.stop(0)
	text, err := json.Marshal(keys)
	if err != nil {
		t.Fatal(err)
	}
	testutil.WriteFile(t, file.Bytes(), base+savedBackup)
	testutil.WriteFile(t, append(text, '\n'), base+savedKeys)
	testutil.WriteFile(t, pack(t, c.dirs[0]), base+savedDataDir)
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

// The peer messages of a release, with every field set, must still decode. A removed, renumbered or retyped
// field would break mixed-version clusters.
func TestCompatibility_Messages(t *testing.T) {
	t.Parallel()
	testutil.ForEachRelease(t, *writeRelease, writeMessages, readMessages)
}

func writeMessages(t *testing.T, dir string) {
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
	testutil.WriteFile(t, []byte(strings.Join(all, "")), dir, savedMessages)
}

func readMessages(t *testing.T, dir string) {
	for line := range strings.Lines(string(testutil.ReadFile(t, dir, savedMessages))) {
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

// A command that would stop the nodes at apply is rejected, and the cluster keeps serving. The harness fails the test
// if a node stops.
func TestSubmit_RejectsUndecodableCommands(t *testing.T) {
	t.Parallel()
	commands := map[string]*fsmpb.Command{
		"no kind":       {},
		"invalid UTF-8": {Kind: &fsmpb.Command_DeleteUser{DeleteUser: &fsmpb.DeleteUser{Name: "a\xffn"}}},
		"unknown Redis command": {Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
			Transactions: []*fsmpb.Transaction{{Operations: []*fsmpb.Operation{{Name: "nosuchcommand"}}}},
		}}},
		"unsupported level": {Kind: &fsmpb.Command_SetFormatLevel{
			SetFormatLevel: &fsmpb.SetFormatLevel{Level: fsm.SupportedFormatLevel + 1},
		}},
	}
	for log, setup := range map[string]func(int, *node.Config){
		"raft": nil, "store": func(_ int, c *node.Config) { c.Store = memory.New(nil) },
	} {
		t.Run(log, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 1, setup)
			for name, command := range commands {
				err := c.nodes[0].Submit(t.Context(), command)
				if err == nil || session.CodeOf(err) == session.CodeOutcomeUnknown {
					t.Errorf("%s: got %v, want a definite rejection", name, err)
				}
			}
			c.admin(0)
		})
	}
}
