package node_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// backupOf returns a backup of the state that these commands produce, which a test cluster would take too long to
// reach.
func backupOf(t *testing.T, clockMS int64, commands ...*fsmpb.Command) []byte {
	t.Helper()
	m := fsm.New(fsm.Options{})
	entry := &fsmpb.Entry{
		FormatLevel: 1,
		ClockMs:     clockMS,
		Epoch:       1,
		Batches:     []*fsmpb.Batch{{OriginNode: "test", Incarnation: 1, Number: 1, Commands: commands}},
	}
	data, err := entry.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	applied, err := m.Apply(1, 1, data)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range applied.Batches[0].Results {
		if r.Rejection != nil {
			t.Fatalf("command %d: %v", i+1, r.Rejection)
		}
	}
	state := m.Snapshot()
	defer state.Release()
	var file bytes.Buffer
	if err := backup.Write(&file, "made", state, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

const firstRestoreNumber = 2 // the number of a new machine's first restore

func migratedPolicy(name string) *fsmpb.StoredPolicy {
	idle, absolute, window, grace := time.Hour.Milliseconds(), (12 * time.Hour).Milliseconds(), int64(-1), int64(1000)
	return &fsmpb.StoredPolicy{Version: 1, Policy: &fsmpb.PutPolicy{
		Name: name, Mode: fsmpb.PutPolicy_MODE_PUT, IdleMs: &idle, AbsoluteMs: &absolute, TouchWindowMs: &window,
		RotateGraceMs: &grace, AttributesWrite: fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE,
	}}
}

// sealedBackup returns a backup with one key per passphrase and a session sealed with the first.
func sealedBackup(t *testing.T, costs auth.Argon2Params, passwords ...string) (file []byte, key session.Key) {
	t.Helper()
	key = unknownKey(t)
	now := time.Now().Add(-time.Hour).UnixMilli()
	id := session.ID{7}
	begin := &fsmpb.BeginImport{
		Origin: "made", History: 1, Version: 1, LastSealKey: uint32(len(passwords)),
		Policies: []*fsmpb.StoredPolicy{migratedPolicy(session.DefaultPolicyName)},
	}
	var sealed []byte
	for i, password := range passwords {
		seal, recipe, err := auth.NewSealKey(nil, password, costs)
		if err != nil {
			t.Fatal(err)
		}
		begin.SealKeys = append(begin.SealKeys, &fsmpb.StoredSealKey{
			Id:   uint32(i + 1),
			Salt: recipe.Salt[:], Check: recipe.Check[:], MemoryKib: costs.MemoryKiB, Iterations: costs.Iterations,
			Parallelism: uint32(costs.Parallelism),
		})
		if i > 0 {
			continue
		}
		if sealed, err = seal.Seal(fsm.SealedValueHeader(1), rand.Reader, id[:], "token", []byte(`"one"`)); err != nil {
			t.Fatal(err)
		}
	}
	hash := key.Hash()
	s := &fsmpb.StoredSession{
		Id: id[:], Number: 1, User: "ada", Policy: session.DefaultPolicyName, KeyHash: hash[:], Permanent: true,
		CreatedMs: now, LastUseMs: now, LastActivityMs: now, AuthMs: now,
		Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER}, Methods: []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD},
		Attributes: []*fsmpb.Attribute{{Name: "token", Value: sealed}},
	}
	return backupOf(
		t,
		now,
		&fsmpb.Command{Kind: &fsmpb.Command_BeginImport{BeginImport: begin}},
		&fsmpb.Command{Kind: &fsmpb.Command_ImportUsers{ImportUsers: &fsmpb.ImportUsers{
			Origin: "made", ImportId: firstRestoreNumber, Users: []*fsmpb.StoredUser{{Name: "ada", LastNumber: 1}},
		}}},
		&fsmpb.Command{Kind: &fsmpb.Command_ImportSessions{ImportSessions: &fsmpb.ImportSessions{
			Origin: "made", ImportId: firstRestoreNumber, Sessions: []*fsmpb.StoredSession{s},
		}}},
		&fsmpb.Command{
			Kind: &fsmpb.Command_FinishImport{
				FinishImport: &fsmpb.FinishImport{Origin: "made", ImportId: firstRestoreNumber, Sessions: 1},
			},
		},
	), key
}

func (c *testCluster) mustRestore(i int, file []byte) {
	c.t.Helper()
	options := session.RestoreOptions{Sessions: session.KeepSessions}
	if _, err := c.nodes[i].Restore(c.t.Context(), byOperator, bytes.NewReader(file), options); err != nil {
		c.t.Fatal(err)
	}
	c.awaitReady(i)
}

func (c *testCluster) wantToken(key session.Key) {
	c.t.Helper()
	got, err := c.nodes[0].Check(c.t.Context(), with(key))
	if err != nil || string(got.Sealed["token"]) != `"one"` {
		c.t.Errorf("got %s, %v", got.Sealed, err)
	}
}

// costsOf returns parameters with which deriving a key takes at least about took on this machine.
func costsOf(t *testing.T, took time.Duration) auth.Argon2Params {
	t.Helper()
	p := auth.Argon2Params{MemoryKiB: 8 << 10, Iterations: 1, Parallelism: 1}
	fastest := took
	for range 5 {
		started := time.Now()
		if _, _, err := auth.NewSealKey(nil, firstPassphrase, p); err != nil {
			t.Fatal(err)
		}
		fastest = min(fastest, max(time.Since(started), time.Millisecond))
	}
	p.Iterations = uint32(min(64, 1+took/fastest))
	return p
}

// A backup has the maximum number of keys, and trying the node's passphrases on all of them takes several request
// timeouts.
func TestRestore_SlowKeyDerivation(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	passwords := slices.Repeat([]string{"an-unknown-passphrase"}, contract.MaxSealKeys)
	passwords[0] = firstPassphrase                                     // the oldest, which is tried last
	file, key := sealedBackup(t, costsOf(t, timeout/16), passwords...) // two passphrases per key take twice the timeout
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Sealing = sealingWith(secondPassphrase, firstPassphrase)
		config.RequestTimeout = timeout
	})
	c.mustRestore(0, file)
	c.wantToken(key)
}

// Each restore supplies the same seal keys under new ids, eventually more than a node may announce.
func TestRestore_Repeated(t *testing.T) {
	t.Parallel()
	file, key := sealedBackup(t, sealingWith(firstPassphrase).Params,
		slices.Repeat([]string{firstPassphrase}, contract.MaxSealKeys/2)...)
	c := startCluster(t, 1, withSealing(sealingWith(secondPassphrase, firstPassphrase)))
	for range 3 {
		c.mustRestore(0, file)
	}
	c.wantToken(key)
}

// A restore handles the maximum number of policies, with the longest names and the most earlier lifetimes.
func TestRestore_MaxPolicyHistory(t *testing.T) {
	t.Parallel()
	const limit = 64 // earlier lifetimes of one policy
	now := time.Now().UnixMilli()
	begin := &fsmpb.BeginImport{Origin: "made", History: 1, Version: 1}
	commands := []*fsmpb.Command{{Kind: &fsmpb.Command_BeginImport{BeginImport: begin}}}
	for i := range contract.MaxPolicies {
		name := session.DefaultPolicyName
		if i > 0 {
			name = fmt.Sprintf("p.%0*d", session.MaxPolicyNameBytes-2, i)
		}
		begin.Policies = append(begin.Policies, migratedPolicy(name))
		history := &fsmpb.StoredRevisions{Policy: name}
		for n := range int64(limit) {
			history.Lifetimes = append(
				history.Lifetimes,
				&fsmpb.StoredLifetime{UntilMs: now - 24*3_600_000 + n, LifetimeMs: 3_600_000 + 1000*n},
			)
		}
		revisions := &fsmpb.ImportRevisions{
			Origin: "made", ImportId: firstRestoreNumber, Policies: []*fsmpb.StoredRevisions{history},
		}
		commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_ImportRevisions{ImportRevisions: revisions}})
	}
	commands = append(
		commands,
		&fsmpb.Command{
			Kind: &fsmpb.Command_FinishImport{FinishImport: &fsmpb.FinishImport{Origin: "made", ImportId: firstRestoreNumber}},
		},
	)
	c := startCluster(t, 1, nil)
	c.mustRestore(0, backupOf(t, now, commands...))
	r, err := backup.NewReader(bytes.NewReader(c.backup(0)))
	if err != nil {
		t.Fatal(err)
	}
	var snapshot bytes.Buffer
	if err := r.CopySnapshot(&snapshot, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	export, err := fsm.NewExport(func() (io.Reader, error) { return bytes.NewReader(snapshot.Bytes()), nil })
	if err != nil {
		t.Fatal(err)
	}
	got := 0
	for _, p := range export.PolicyRevisions() {
		got += len(p.Lifetimes)
	}
	if got != limit*contract.MaxPolicies {
		t.Errorf("%d earlier lifetimes are there, want %d", got, limit*contract.MaxPolicies)
	}
}
