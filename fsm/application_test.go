package fsm_test

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/session"
)

// shop is a test application whose key is keyOf(0).
type shop struct {
	*log
	name string
	key  int
	ids  int // ids used so far
}

func newShop(t testing.TB, o fsm.Options) *shop {
	t.Helper()
	a := &shop{log: newLog(t, o), name: "shop", ids: 100}
	a.must(putApplication(application("shop", 0)))
	return a
}

// application returns the command that creates an application with key keyOf(key).
func application(name string, key int) *fsmpb.PutApplication {
	return &fsmpb.PutApplication{
		Name: name, Create: true, Salt: make([]byte, 32), Caller: system(),
		Settings: &fsmpb.ApplicationSettings{Policy: session.DefaultPolicyName},
		Key:      &fsmpb.CreateSession{KeyHash: bytesOf(keyOf(key)), Id: bytesOf(idOf(key))},
	}
}

func putApplication(c *fsmpb.PutApplication) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_PutApplication{PutApplication: c}}
}

func deleteApplication(c *fsmpb.DeleteApplication) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_DeleteApplication{DeleteApplication: c}}
}

func transact(c *fsmpb.Transact) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: c}}
}

// transaction derives its seed from a number.
func transaction(seed int, ops ...*fsmpb.Operation) *fsmpb.Transaction {
	return &fsmpb.Transaction{Operations: ops, Seed: bytesOf(idOf(seed))}
}

// firstID is the id of the first session that a transaction creates.
func firstID(tx *fsmpb.Transaction) session.ID {
	random := rand.NewChaCha8(sha256.Sum256(tx.Seed))
	first := binary.LittleEndian.AppendUint64(nil, random.Uint64())
	return session.ID(binary.LittleEndian.AppendUint64(first, random.Uint64()))
}

// operation marks the arguments that sessionKey has returned as session keys.
func operation(name string, args ...string) *fsmpb.Operation {
	op := &fsmpb.Operation{Name: name}
	for i, arg := range args {
		op.Args = append(op.Args, []byte(arg))
		if strings.HasPrefix(arg, "sess:") {
			op.SessionKeys = append(op.SessionKeys, uint32(i))
		}
	}
	return op
}

// sessionKey is the name of an application's nth session.
func sessionKey(n int) string { return fmt.Sprint("sess:", n) }

func hashOf(n int) session.KeyHash { return hashOfName(sessionKey(n), 0) }

// hashOfName returns the hash that indexes a key of an application whose salt is zero.
func hashOfName(name string, db uint32) session.KeyHash {
	hash := sha256.Sum256(append(make([]byte, 32), name...))
	hash[31] ^= byte(db)
	return hash
}

// setText saves a session as most libraries do.
func setText(n int, text, user string) *fsmpb.Operation {
	op := operation("set", sessionKey(n), text, "px", "60000")
	op.Hints = []*fsmpb.OwnerHint{{Owner: user}}
	return op
}

// exec applies one transaction.
func (a *shop) exec(ops ...*fsmpb.Operation) fsm.TxOutcome {
	a.t.Helper()
	a.ids++
	c := &fsmpb.Transact{Caller: callerKey(a.key), Transactions: []*fsmpb.Transaction{transaction(a.ids, ops...)}}
	return fsm.TxOutcomeFromProto(a.must(transact(c)).GetTransact().Outcomes[0])
}

// done is exec for an operation that must succeed.
func (a *shop) done(op *fsmpb.Operation) {
	a.t.Helper()
	if out := a.exec(op); out.Err != nil || out.Replies[0].Kind == keyspace.KindError {
		a.t.Fatalf("%s: got %+v", op.Name, out)
	}
}

func (a *shop) dryRun(op *fsmpb.Operation) fsm.DryRunResult {
	return a.m.DryRun(fsm.LocalRunOptions{Key: keyOf(a.key), NowMS: a.clock}, transaction(0, op))
}

func (a *shop) dryRunUnlocked(tx *fsmpb.Transaction) fsm.DryRunResult {
	return a.m.DryRunUnlocked(a.t.Context(), fsm.LocalRunOptions{Key: keyOf(a.key), NowMS: a.clock}, tx)
}

func (a *shop) wantText(n int, want string) {
	a.t.Helper()
	if got := a.dryRunUnlocked(transaction(0, operation("get", sessionKey(n)))).Replies[0].Str; got != want {
		a.t.Fatalf("session %d has %q, want %q", n, got, want)
	}
}

func formatOutcome(out fsm.TxOutcome) string {
	if out.Err != nil {
		return fmt.Sprint("-", out.Err)
	}
	return keyspacetest.Format(keyspace.Array(out.Replies...))
}

// No snapshot with a live session of a disabled account can be restored.
func TestApplication_DisabledGetsNoKey(t *testing.T) {
	t.Parallel()
	a, put := newShop(t, fsm.Options{}), application("shop", 1)
	disable := &fsmpb.PutUser{Name: "shop", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: ptr(true), Caller: system()}
	a.must(putUser(disable))
	put.Create, put.Salt = false, nil
	a.wantCode(putApplication(put), session.CodeForbidden)
	restored(t, snapshotOf(t, a.m), fsm.Options{})
}

func TestApplication_RejectsChangeOfOutdatedSettings(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	original := fsm.AppSettingsToProto(a.m.AppSettings("shop").Application)
	update := func(to *fsmpb.ApplicationSettings, key int) *fsmpb.Command {
		put := application("shop", key)
		put.Create, put.Salt, put.Settings, put.ExpectedSettings = false, nil, to, original
		return putApplication(put)
	}
	a.must(update(&fsmpb.ApplicationSettings{Policy: original.Policy, ScriptsDisabled: true}, 1))
	if err := fsm.ResultError(a.do(update(original, 2))); !errors.Is(err, fsm.OutdatedApplication) {
		t.Errorf("got %v, want %v", err, fsm.OutdatedApplication)
	}
	if !a.m.AppSettings("shop").ScriptsDisabled || a.m.AppSettingsByKey(keyOf(2)) != nil {
		t.Error("the rejected command has changed the settings, or added its key")
	}
}
