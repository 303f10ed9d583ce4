package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// commandKinds returns the fields of the oneof Command.kind.
func commandKinds() []protoreflect.FieldDescriptor {
	fields := new(fsmpb.Command).ProtoReflect().Descriptor().Oneofs().ByName("kind").Fields()
	kinds := make([]protoreflect.FieldDescriptor, fields.Len())
	for i := range kinds {
		kinds[i] = fields.Get(i)
	}
	return kinds
}

// commandOf wraps the message of a command.
func commandOf(m proto.Message) *fsmpb.Command {
	for _, kind := range commandKinds() {
		if kind.Message() == m.ProtoReflect().Descriptor() {
			c := &fsmpb.Command{}
			c.ProtoReflect().Set(kind, protoreflect.ValueOfMessage(m.ProtoReflect()))
			return c
		}
	}
	panic(fmt.Sprintf("%T is not a command", m))
}

// kindsWithoutValidation are the commands that accept any value in their fields.
var kindsWithoutValidation = []protoreflect.Name{
	"NoOp", "SetFormatLevel", "Classify", "ReplySealKeys", "CloseCluster", "OpenCluster", "FinishImport",
	"PauseApplication",
}

// A malformedCommand is the message of a command, and the field that its rejection must name.
type malformedCommand struct {
	message proto.Message
	field   string
}

// malformedCommands returns the cases for an open cluster.
func malformedCommands() []malformedCommand {
	key, id, short := bytesOf(keyOf(1)), bytesOf(idOf(1)), []byte("short")
	badCaller := &fsmpb.Caller{KeyHash: short}
	nameless := []*fsmpb.AttributeChange{{Value: []byte("1")}}
	return []malformedCommand{
		{&fsmpb.CreateSession{KeyHash: key, Id: short, User: "bob"}, "id"},
		{&fsmpb.TouchSession{KeyHash: key, Address: short}, "address"},
		{&fsmpb.TouchBatch{Touches: []*fsmpb.Touch{{Id: id}}}, "touches.used_ms"},
		{&fsmpb.PatchAttributes{KeyHash: key, Changes: nameless, Caller: system()}, "attributes"},
		{&fsmpb.PatchPreferences{KeyHash: key, Changes: nameless}, "preferences"},
		{&fsmpb.AlterSession{KeyHash: key, IdleMs: ptr(int64(-1))}, "idle_timeout_s"},
		{&fsmpb.RotateSession{KeyHash: key, SuccessorHash: bytesOf(keyOf(2)), SealedSuccessor: short}, "sealed_successor"},
		{&fsmpb.RevalidateSession{Id: short}, "id"},
		{&fsmpb.DelegateSession{KeyHash: key, NewKeyHash: short, Id: bytesOf(idOf(2)), Label: "script"}, "new_key_hash"},
		{&fsmpb.CreateSiteKey{KeyHash: short}, "key_hash"},
		{&fsmpb.RedeemSiteCode{CodeHash: short, KeyHash: key}, "code_hash"},
		{&fsmpb.BindDevice{KeyHash: key, SuccessorHash: short}, "successor_hash"},
		{&fsmpb.RotateByDevice{Id: id, KeyHash: short}, "key_hash"},
		{&fsmpb.RevokeSession{KeyHash: key, Id: id, Caller: system()}, "key_hash"},
		{&fsmpb.RevokeSessions{Ids: [][]byte{id, short}, Caller: system()}, "ids"},
		{&fsmpb.RevokeUserSessions{User: "bob", ExceptId: short, Caller: system()}, "except_id"},
		{&fsmpb.RevokeIdentity{SidHash: short, Caller: system()}, "sid_hash"},

		{&fsmpb.PutUser{Name: "ann", Caller: system()}, "mode"},
		{&fsmpb.DeleteUser{Caller: system()}, "name"},
		{&fsmpb.UpgradePassword{User: "bob"}, "password_hash"},
		{&fsmpb.PutSecondFactors{User: "bob", Factors: &fsmpb.SecondFactors{}, Caller: system()}, "reason"},
		{&fsmpb.IssueSetupLink{User: "bob", Password: true, Caller: system()}, "token_hash"},
		{&fsmpb.SetPasswordByLink{User: "bob", TokenHash: bytesOf(keyOf(1))}, "password_hash"},
		{&fsmpb.RecheckUser{User: "bob"}, "outcome"},
		{&fsmpb.LoginFailed{User: "bob"}, "reason"},
		{&fsmpb.DeclareKeys{User: "bob", Caller: system()}, "role"},

		{timers("No Name", 1000, 0, 0), "policy"},
		{&fsmpb.DeletePolicy{Name: "default", Caller: badCaller}, "caller.key_hash"},
		{&fsmpb.PutLimits{OnLimit: 99, Caller: system()}, "on_limit"},

		{&fsmpb.TakeAttempt{PerUser: &fsmpb.AttemptLimit{Attempts: 3, WindowMs: 1}}, "per_user.window_ms"},
		{&fsmpb.RefundAttempt{}, "attempt"},
		{&fsmpb.ResetAttempts{Caller: system()}, "address"},
		{&fsmpb.PutChallengeSecret{HourMs: hourStart + 1, Secret: short}, "hour_ms"},
		{&fsmpb.UseChallenge{Hash: short, HourMs: hourStart, ExpiryMs: start + 1000}, "hash"},

		{&fsmpb.PutSealKey{Salt: short}, "salt"},
		{&fsmpb.HoldSealKeys{Node: "node-a", Ids: []uint32{2, 1}}, "ids"},
		{&fsmpb.QuerySealKeys{Keys: []*fsmpb.StoredSealKey{{Salt: short}}}, "keys.salt"},
		{&fsmpb.ReplaceSealed{Id: short}, "id"},

		{applicationWithSalt(short), "salt"},
		{&fsmpb.DeleteApplication{Name: "shop", Caller: badCaller}, "caller.key_hash"},
		{&fsmpb.Transact{Caller: badCaller}, "caller.key_hash"},

		{&fsmpb.HoldLease{Name: "backup", LeaseMs: -1}, "lease_ms"},
		{&fsmpb.Chunk{Id: 1, Total: 9}, "data"},
		{&fsmpb.ReportMemory{Bytes: -1}, "bytes"},
		{&fsmpb.ReportBackup{Caller: badCaller}, "caller.key_hash"},
		{&fsmpb.BeginImport{}, "origin"},
		{&fsmpb.LeaveCluster{}, "target"},
	}
}

func applicationWithSalt(salt []byte) *fsmpb.PutApplication {
	c := application("shop", 2)
	c.Salt = salt
	return c
}

// malformedImports returns the cases for the cluster of restoringLog.
func malformedImports() []malformedCommand {
	const origin = "source"
	shortID := importedSessionOfAnn(1)
	shortID.Id = []byte("short")
	return []malformedCommand{
		{&fsmpb.ImportRevisions{
			Origin: origin, ImportId: firstRestore, Policies: []*fsmpb.StoredRevisions{{Policy: "missing"}},
		}, "revisions"},
		{&fsmpb.ImportUsers{Origin: origin, ImportId: firstRestore, Users: []*fsmpb.StoredUser{{}}}, "user"},
		{&fsmpb.ImportSessions{Origin: origin, ImportId: firstRestore, Sessions: []*fsmpb.StoredSession{shortID}}, "id"},
		{&fsmpb.ImportKeys{
			Origin: origin, ImportId: firstRestore, Keys: []*fsmpb.StoredKey{{Application: "missing"}},
		}, "keys.application"},
	}
}

func TestRejection_NamesFieldAndReason(t *testing.T) {
	t.Parallel()
	for _, c := range malformedCommands() {
		t.Run(string(proto.MessageName(c.message).Name()), func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(create(trustedLogin(1, "bob")))
			wantMalformed(t, l, c)
		})
	}
	for _, c := range malformedImports() {
		t.Run(string(proto.MessageName(c.message).Name()), func(t *testing.T) {
			t.Parallel()
			wantMalformed(t, restoringLog(t, fsm.Options{}), c)
		})
	}
}

func wantMalformed(t *testing.T, l *log, c malformedCommand) {
	t.Helper()
	before := withoutIndex(t, snapshotOf(t, l.m))
	r := l.do(commandOf(c.message))
	if codeOf(r) != codeInvalid || fieldOf(r) != c.field || r.GetRejection().GetMessage() == "" {
		t.Errorf("got {%v}, want %s with the field %q and a message", r.GetRejection(), codeInvalid, c.field)
	}
	if after := withoutIndex(t, snapshotOf(t, l.m)); !bytes.Equal(after, before) {
		t.Error("the state has changed")
	}
}

func TestRejection_EveryCommandHasACase(t *testing.T) {
	t.Parallel()
	hasCase := map[protoreflect.Name]bool{}
	for _, c := range append(malformedCommands(), malformedImports()...) {
		hasCase[proto.MessageName(c.message).Name()] = true
	}
	for _, kind := range commandKinds() {
		name := kind.Message().Name()
		if hasCase[name] == slices.Contains(kindsWithoutValidation, name) {
			t.Errorf("%s must have a malformed case or be in kindsWithoutValidation, but not both", name)
		}
	}
}
