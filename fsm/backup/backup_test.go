package backup_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

const clockMS = 1_800_000_000_000

// machine returns a machine with some randomly named users.
func machine(t *testing.T, users int) *fsm.Machine {
	t.Helper()
	m := fsm.New(fsm.Options{})
	batch := &fsmpb.Batch{OriginNode: "one", Incarnation: 1, Number: 1}
	for range users {
		name := make([]byte, 12)
		for i := range name {
			name[i] = 'a' + byte(rand.N(26))
		}
		batch.Commands = append(batch.Commands, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{
			Name: string(name),
			Mode: fsmpb.PutUser_MODE_CREATE, Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER}},
			Caller: &fsmpb.Caller{System: true},
		}}})
	}
	entry, err := proto.Marshal(&fsmpb.Entry{FormatLevel: 1, Epoch: 1, ClockMs: clockMS, Batches: []*fsmpb.Batch{batch}})
	if err != nil {
		t.Fatal(err)
	}
	applied, err := m.Apply(7, 1, entry)
	if err != nil || applied.Batches[0].Results[0].Rejection != nil {
		t.Fatalf("apply: %v, %v", applied, err)
	}
	return m
}

func stateOf(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	var out bytes.Buffer
	s := m.Snapshot()
	defer s.Release()
	if _, err := s.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func fileOf(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	var out bytes.Buffer
	s := m.Snapshot()
	defer s.Release()
	if err := backup.Write(&out, "c1", s, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// restore reads a file as a server does. onlyCopy reads it as a downloading client does.
func restore(file io.Reader) (*fsm.Machine, backup.Info, error) {
	m := fsm.New(fsm.Options{})
	r, err := backup.NewReader(file)
	if err != nil {
		return nil, backup.Info{}, err
	}
	return m, r.Info, r.Restore(m, encryption.Keyring{})
}

func onlyCopy(file []byte) error {
	_, err := backup.Copy(io.Discard, bytes.NewReader(file))
	return err
}

func TestBackup_RoundTrip(t *testing.T) {
	t.Parallel()
	m := machine(t, 500)
	file := fileOf(t, m)
	got, info, err := restore(bytes.NewReader(file))
	if err != nil || info.Cluster != "c1" || info.Index != 7 || info.Time.UnixMilli() != clockMS || info.Users != 500 ||
		info.Sessions != 0 {
		t.Fatalf("got %+v, %v", info, err)
	}
	if !bytes.Equal(stateOf(t, got), stateOf(t, m)) {
		t.Error("the state is another one")
	}
	var copied bytes.Buffer
	if also, err := backup.Copy(&copied, bytes.NewReader(file)); err != nil || also != info ||
		!bytes.Equal(copied.Bytes(), file) {
		t.Errorf("copied: %+v, %v", also, err)
	}
}

// Any flipped bit, truncation or trailing data is rejected.
func TestBackup_RejectsModifiedFiles(t *testing.T) {
	t.Parallel()
	file := fileOf(t, machine(t, 500))
	rejected := func(what string, at int, changed []byte) {
		t.Helper()
		_, _, restored := restore(bytes.NewReader(changed))
		for how, err := range map[string]error{"restored": restored, "copied": onlyCopy(changed)} {
			if !errors.Is(err, backup.ErrCorrupt) && !errors.Is(err, backup.ErrNoBackup) && !errors.Is(err, backup.ErrFormat) {
				t.Errorf("%s at %d: %s, with %v", what, at, how, err)
			}
		}
	}
	const edge = 256 // every byte is tried in the first line, and in the end of the state and the checksum
	for at := 0; at < len(file); at++ {
		if at > edge && at < len(file)-edge {
			at = min(at+rand.N(200), len(file)-edge)
		}
		changed := bytes.Clone(file)
		changed[at] ^= 1 << rand.N(8)
		rejected("a bit is another", at, changed)
		rejected("cut off", at, file[:at])
	}
	rejected("something follows", len(file), append(bytes.Clone(file), 0))
	if err := onlyCopy(file[:len(file)/2]); !errors.Is(err, backup.ErrCorrupt) {
		t.Errorf("half a file: %v", err)
	}
	if err := onlyCopy([]byte("PK\x03\x04")); !errors.Is(err, backup.ErrNoBackup) {
		t.Errorf("another kind of file: %v", err)
	}
}

// An attacker without the key can compute the checksum and copy the first line.
func TestRestore_RejectsForgedBackups(t *testing.T) {
	t.Parallel()
	write := func(key string) (keys encryption.Keyring, first, body string) {
		keys, err := encryption.ParseKeyring(key)
		s := machine(t, 3).Snapshot()
		defer s.Release()
		var out bytes.Buffer
		if err := errors.Join(err, backup.Write(&out, "c1", s, keys)); err != nil {
			t.Fatal(err)
		}
		first, _ = out.ReadString('\n')
		return keys, first, string(out.Next(out.Len() - sha256.Size))
	}
	keys, first, body := write(encryption.NewKey())
	_, plainFirst, plainBody := write(encryption.None)
	_, _, otherBody := write(encryption.NewKey())
	for name, c := range map[string]struct {
		content string
		want    error
	}{
		"genuine":            {first + body, nil},
		"unencrypted":        {plainFirst + plainBody, encryption.ErrUnencrypted},
		"unencrypted state":  {first + plainBody, encryption.ErrUnencrypted},
		"another key":        {first + otherBody, encryption.ErrKey},
		"changed first line": {strings.Replace(first, "c1", "c2", 1) + body, encryption.ErrCorrupt},
		"truncated":          {first + body[:len(body)-1], encryption.ErrCorrupt},
	} {
		sum := sha256.Sum256([]byte(c.content))
		r, err := backup.NewReader(strings.NewReader(c.content + string(sum[:])))
		if err == nil {
			err = r.Restore(fsm.New(fsm.Options{}), keys)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
