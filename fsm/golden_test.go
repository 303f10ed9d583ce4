package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/schema"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

var (
	writeGolden  = flag.Bool("update", false, "rewrite the golden files")
	writeRelease = flag.String("release", "", "write the fixtures of this release")
)

// goldenStep is a command of a golden history, and its file's name.
type goldenStep struct {
	name    string
	command *fsmpb.Command
}

// goldenHistory is a history from the first entry on, and the file with its resulting snapshot.
type goldenHistory struct {
	snapshot string
	steps    []goldenStep
}

// goldenHistories together contain a successful instance of every command, with all its fields.
func goldenHistories() []goldenHistory {
	return []goldenHistory{{"snapshot.golden", goldenSteps()}, {"snapshot_migrated.golden", goldenMigration()}}
}

// goldenSteps holds all commands except those for migration.
func goldenSteps() []goldenStep {
	admin := account("ann", "$argon2id$ann", fsmpb.Role_ROLE_ADMIN, fsmpb.Role_ROLE_USER)
	admin.Mode = fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN
	admin.Email, admin.Groups = ptr("ann@example.org"), &fsmpb.NameList{Names: []string{"finance", "ops"}}
	admin.Sites = &fsmpb.NameList{Names: []string{"shop.example", "wiki.example"}}
	policy := timers("web", 1_800_000, 43_200_000, -1)
	policy.AttributesWrite = fsmpb.AttributesWriter_ATTRIBUTES_WRITER_BEARER
	policy.MaxSessionsPerUser, policy.MaxSessionsPerAddress = ptr(uint32(5)), ptr(uint32(50))
	policy.MaxSessions = ptr(uint32(1000))
	policy.OnLimit, policy.SingleSession = fsmpb.OnLimit_ON_LIMIT_EVICT_IDLE, ptr(false)
	policy.PermanentCounted = ptr(true)
	policy.ExpectedVersion = nil
	policy.InactivityMs, policy.NoTickle = ptr(int64(3_600_000)), ptr(false)
	policy.BindAddress, policy.PermanentAllowed = fsmpb.AddressBinding_ADDRESS_BINDING_STRICT, ptr(true)
	policy.LongerIdleAllowed = ptr(true)
	policy.SecondFactorRequired, policy.TrustedLoginsExempt = ptr(true), ptr(true)
	single := &fsmpb.PutPolicy{
		Name:          "web",
		Mode:          fsmpb.PutPolicy_MODE_MERGE,
		SingleSession: ptr(true),
		Caller:        system(),
	}
	password := &fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(1)),
		Id:      bytesOf(idOf(1)), User: "ann", UserVersion: 11, Address: goldenAddress(1), UserAgent: "curl/8",
	}
	shop := application("shop", 70)
	shop.Settings = &fsmpb.ApplicationSettings{
		Policy: "default", UserField: "passport.user", Realm: "members", SessionPatterns: []string{"s:{id}"},
		MaxMemoryBytes: 1 << 20, Eviction: "volatile-ttl", ScriptsDisabled: true, Framework: "express",
	}
	shop.Salt = bytesOf(keyOf(73))
	byService := &fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(2)),
		Id:      bytesOf(idOf(2)), User: "zoë", Trusted: true, Caller: callerKey(1, fsmpb.Role_ROLE_ADMIN),
		Policy: "web", Address: goldenAddress(2), UserAgent: "Mozilla/5.0",
		Attributes:  []*fsmpb.Attribute{{Name: "cart", Value: []byte(`[1,2]`)}, {Name: "lang", Value: []byte(`"fr"`)}},
		Idempotency: &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(100)), BodyHash: bytesOf(keyOf(101))},
	}
	byService.Caller.Address, byService.Caller.Validated = goldenAddress(1), true
	third := trustedLogin(3, "zoë")
	limit := &fsmpb.AttemptLimit{Attempts: 10, WindowMs: 300_000}
	attempt := &fsmpb.TakeAttempt{
		Address:    goldenAddress(3),
		UserHash:   0xbeef,
		PerUser:    limit,
		PerAddress: &fsmpb.AttemptLimit{Attempts: 100, WindowMs: 300_000},
		PerAccount: &fsmpb.AttemptLimit{Attempts: 100, WindowMs: 3_600_000},
	}
	taken := func(run uint64) *fsmpb.Attempt {
		return &fsmpb.Attempt{
			Address:  goldenAddress(3),
			UserHash: 0xbeef, UserRun: run, UserShareMs: 30_000, AddressRun: run + 1, AddressShareMs: 3_000,
			SubnetUserRun: run + 2, SubnetRun: run + 3, AccountRun: run + 4, AccountShareMs: 36_000}
	}
	byPassword := &fsmpb.CreateSession{
		KeyHash:     bytesOf(keyOf(5)),
		Id:          bytesOf(idOf(5)),
		User:        "ann",
		UserVersion: 11,
		Attempt:     taken(1),
	}
	fourth := trustedLogin(4, "yan")
	fifth := trustedLogin(20, "yan")
	fifth.Permanent, fifth.Policy, fifth.Address = true, "web", goldenAddress(20)
	sixth := trustedLogin(21, "yan")
	sixth.IdleMs = ptr(int64(600_000))
	reauthenticated := rotationAt(40, 41)
	reauthenticated.Caller, reauthenticated.Reauthentication = callerKey(
		1,
		fsmpb.Role_ROLE_ADMIN,
	), &fsmpb.Reauthentication{
		Trusted: true,
	}
	withPassword := rotationRequest(1, 42)
	withPassword.Validated = true
	external := rotationAt(50, 51)
	external.Address, external.Reauthentication = goldenAddress(5), &fsmpb.Reauthentication{
		External: true, Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER, fsmpb.Role_ROLE_ADMIN}},
	}
	external.Reauthentication.Claims = &fsmpb.Claims{
		Email: "xan@example.org", Groups: []string{"hr"}, ExpiryMs: start + 7_200_000,
	}
	withPassword.Address, withPassword.Reauthentication = goldenAddress(1), &fsmpb.Reauthentication{UserVersion: 11}
	withPassword.Reauthentication.SecondFactor, password.SecondFactor = true, true
	over := trustedLogin(30, "zoë")
	over.Replaces, over.Address = bytesOf(keyOf(43)), goldenAddress(2)
	tookAlong := trustedLogin(62, "zoë")
	tookAlong.Replaces, tookAlong.CarriedDigest = bytesOf(keyOf(60)), digestInheritedAttributeBlob()
	withMD5 := account("old", "$argon2id$old")
	withMD5.Md5Login, withMD5.Md5Verifier, withMD5.Caller = ptr(true),
		sealedMD5(
			2,
			'm',
		), verified(
			"ann",
			11,
			fsmpb.Role_ROLE_ADMIN,
		)
	withMD5.Caller.Address, withMD5.Caller.Verified.External = goldenAddress(1), false
	bound := trustedLogin(61, "yan")
	bound.BindAddress, bound.Address = true, goldenAddress(20)
	replacing := trustedLogin(6, "zoë")
	replacing.Policy, replacing.Address = "web", goldenAddress(2)
	hex := timers("hex", 120_000, 0, 1000)
	hex.KeyFormat, hex.AttributesLocal = fsmpb.KeyFormat_KEY_FORMAT_HEX32, ptr(true)
	withHex := trustedLogin(60, "zoë")
	withHex.Policy, withHex.KeyFormat, withHex.AttributesLocal = "hex", hex.KeyFormat, true
	local := trustedLogin(63, "yan")
	local.Policy, local.KeyFormat, local.AttributesLocal, local.WritesLocal = "hex", hex.KeyFormat, true, true
	device := timers("device", 600_000, 0, 0)
	device.DeviceBound = fsmpb.DeviceBinding_DEVICE_BINDING_REQUIRE
	onDevice := trustedLogin(190, "yan")
	onDevice.Policy = "device"
	binding := bindDevice(190, 191)
	binding.Address = goldenAddress(9)
	nodeOnly := trustedLogin(65, "yan")
	nodeOnly.NodeOnly = true
	carrying := &fsmpb.CreateSession{
		KeyHash:     bytesOf(keyOf(64)),
		Id:          bytesOf(idOf(64)),
		User:        "ann",
		UserVersion: 11,
		Address:     goldenAddress(1),
	}
	carrying.Caller, carrying.Replaces, carrying.CarriedDigest = system(), bytesOf(
		keyOf(5)), digestInheritedAttributeBlob()
	carrying.ReplacesValidated = true
	carrying.PasswordOnly = true
	carrying.Attributes = []*fsmpb.Attribute{{Name: "cart", Value: []byte("[3]")}}
	carrying.Carried = []*fsmpb.Attribute{{Name: "token", Value: sealedValue(2, 'c')}}
	known := trustedLogin(90, "yan")
	known.Label, known.SubjectHash, known.SidHash = "phone", identityOf(1), identityOf(2)
	other := trustedLogin(92, "yan")
	other.SubjectHash, other.SidHash = identityOf(1), identityOf(3)
	browser := trustedLogin(95, "zoe")
	browser.Audience = "site:login.example.com"
	issueCode := func(code int) *fsmpb.Command {
		c := delegation(95, code)
		c.Label, c.Site, c.Embedded = "", "wiki.example.com", true
		return delegate(c)
	}
	redeemCode := func(code, key int) *fsmpb.Command {
		return &fsmpb.Command{Kind: &fsmpb.Command_RedeemSiteCode{RedeemSiteCode: &fsmpb.RedeemSiteCode{
			CodeHash: bytesOf(keyOf(code)), Address: goldenAddress(5), KeyHash: bytesOf(keyOf(key)),
		}}}
	}
	script := delegation(90, 91)
	script.Roles = []fsmpb.Role{fsmpb.Role_ROLE_USER}
	script.Address, script.Caller, script.Validated = goldenAddress(5), system(), true
	script.IdleMs, script.UserAgent = ptr(int64(60_000)), "backup/1"
	ending := trustedLogin(66, "yan")
	ending.RevokeId = bytesOf(idOf(65))
	return []goldenStep{
		{"put_user", putUser(admin)},
		{"put_policy", putPolicy(policy)},
		{"create_session", create(password)},
		{"create_session_trusted", create(byService)},
		{"create_session_third", create(third)},
		{"create_session_fourth", create(fourth)},
		{"touch_session", &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{
			KeyHash: bytesOf(keyOf(2)),
			Address: goldenAddress(2), Caller: callerKey(1, fsmpb.Role_ROLE_ADMIN), Tickle: true, Validated: true}}}},
		{"patch_attributes", patch(&fsmpb.PatchAttributes{
			Validated: true,
			KeyHash:   bytesOf(keyOf(2)), Address: goldenAddress(2), IfVersion: ptr(uint64(14)), Caller: callerKey(1),
			Changes: []*fsmpb.AttributeChange{{Name: "cart", Delete: true}, {Name: "theme", Value: []byte(`{"dark":true}`)}}})},
		{"revoke_session", revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(4)), Caller: &fsmpb.Caller{
			KeyHash: bytesOf(keyOf(1)), AnyOf: []fsmpb.Role{fsmpb.Role_ROLE_ADMIN}, OrOwner: true}})},
		{
			"revoke_sessions",
			revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{bytesOf(idOf(3)), bytesOf(idOf(4))}, Caller: system()}),
		},
		{
			"revoke_user_sessions",
			revokeUser(&fsmpb.RevokeUserSessions{User: "ann", ExceptId: bytesOf(idOf(1)), Caller: system()}),
		},
		{"put_user_service", putUser(account("svc", "$argon2id$svc", fsmpb.Role_ROLE_SERVICE))},
		{"put_user_update", putUser(&fsmpb.PutUser{
			Name: "svc", Mode: fsmpb.PutUser_MODE_UPDATE, PasswordHash: ptr("$argon2id$new"), ExpectedVersion: ptr(uint64(22)),
			Policies: &fsmpb.NameList{
				Names: []string{"web", "default"},
			}, Disabled: ptr(true), ExceptId: bytesOf(idOf(9)), Caller: system()})},
		{"put_user_gone", putUser(account("gone", "$argon2id$gone"))},
		{
			"delete_user",
			deleteUser(&fsmpb.DeleteUser{Name: "gone", ExpectedVersion: ptr(uint64(24)), Caller: callerKey(1)}),
		},
		{"put_policy_gone", putPolicy(timers("gone", 1000, 0, 0))},
		{
			"delete_policy",
			deletePolicy(&fsmpb.DeletePolicy{Name: "gone", ExpectedVersion: ptr(uint64(26)), Caller: callerKey(1)}),
		},
		{
			"set_format_level",
			&fsmpb.Command{Kind: &fsmpb.Command_SetFormatLevel{SetFormatLevel: &fsmpb.SetFormatLevel{Level: 1}}},
		},
		{"no_op", &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}, Ignorable: true}},
		{
			"login_failed",
			loginFailed(&fsmpb.LoginFailed{User: "ann", Address: goldenAddress(3), Reason: fsmpb.LoginFailed_REASON_PASSWORD}),
		},
		{"login_failed_unreported", loginFailed(&fsmpb.LoginFailed{Reason: fsmpb.LoginFailed_REASON_UNREPORTED, Count: 12})},
		{"create_session_external", create(&fsmpb.CreateSession{
			KeyHash: bytesOf(keyOf(50)), Id: bytesOf(idOf(50)), User: "xan", Policy: "web", Address: goldenAddress(5),
			External: &fsmpb.ExternalLogin{
				GrantsPolicy: true,
				Claims: &fsmpb.Claims{
					Email: "x@example.org", Groups: []string{"finance", "ops"}, ExpiryMs: start + 7_200_000,
				},
				Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_SERVICE}},
			}})},
		{"rotate_session_external", rotate(external)},
		{
			"upgrade_password",
			upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: 11, PasswordHash: "$argon2id$dearer"}),
		},
		{"revoke_session_key", revoke(&fsmpb.RevokeSession{KeyHash: bytesOf(keyOf(77)), Address: goldenAddress(3)})},
		{"take_attempt", takeAttempt(attempt)},
		{"create_session_attempt", create(byPassword)},
		{"take_attempt_second", takeAttempt(attempt)},
		{"take_attempt_third", takeAttempt(attempt)},
		{
			"refund_attempt",
			&fsmpb.Command{
				Kind: &fsmpb.Command_RefundAttempt{RefundAttempt: &fsmpb.RefundAttempt{Attempt: taken(1), Correct: true}},
			},
		},
		{"create_session_permanent", create(fifth)},
		{"create_session_idle_override", create(sixth)},
		{"rotate_session", rotate(rotationAt(2, 40))},
		{"rotate_session_again", rotate(rotationAt(2, 99))},
		{"rotate_session_trusted", rotate(reauthenticated)},
		{"rotate_session_password", rotate(withPassword)},
		{"rotate_session_fourth", rotate(rotationAt(41, 43))},
		{"create_session_over", create(over)},
		{"create_session_to_seal", create(trustedLogin(40, "sealer"))},
		{"put_seal_key", sealCommand(putSealKey(0))},
		{"hold_seal_keys", holdSealKeys("node-a", 1)},
		{
			"patch_attributes_sealed",
			patch(
				&fsmpb.PatchAttributes{
					KeyHash: bytesOf(keyOf(40)),
					Caller:  system(),
					Changes: []*fsmpb.AttributeChange{{Name: "token", Value: sealedValue(1, 'a')}},
				},
			),
		},
		{"put_seal_key_second", sealCommand(putSealKey(1))},
		{
			"replace_sealed",
			replaceSealed(
				&fsmpb.ReplaceSealed{
					Id:      bytesOf(idOf(40)),
					Changes: []*fsmpb.SealedChange{{Name: "token", Old: sealedValue(1, 'a'), New: sealedValue(2, 'b')}},
				},
			),
		},
		{"put_limits", putLimits(&fsmpb.PutLimits{
			MaxSessions: ptr(uint32(1_000_000)),
			OnLimit:     fsmpb.OnLimit_ON_LIMIT_EVICT_OLDEST, ExpectedVersion: ptr(uint64(0)), Caller: callerKey(42)})},
		{"put_policy_single", putPolicy(single)},
		{"create_session_replacing", create(replacing)},
		{"put_user_md5", putUser(withMD5)},
		{
			"upgrade_password_md5",
			upgradePassword(&fsmpb.UpgradePassword{User: "old", ExpectedVersion: 58, Md5Verifier: sealedMD5(1, 'n')}),
		},
		{
			"replace_sealed_md5",
			replaceSealed(
				&fsmpb.ReplaceSealed{User: "old", Changes: []*fsmpb.SealedChange{{Old: sealedMD5(1, 'n'), New: sealedMD5(2, 'n')}}},
			),
		},
		{
			"put_challenge_secret",
			putSecret(&fsmpb.PutChallengeSecret{HourMs: historyHour(2), Secret: []byte("sealed secret")}),
		},
		{
			"use_challenge",
			useChallenge(&fsmpb.UseChallenge{Hash: bytesOf(idOf(60)), HourMs: historyHour(2), ExpiryMs: start + 60_000}),
		},
		{"create_session_bound", create(bound)},
		{"alter_session", alter(&fsmpb.AlterSession{
			Validated: true,
			KeyHash:   bytesOf(keyOf(6)),
			Address:   goldenAddress(2), Caller: callerKey(42, fsmpb.Role_ROLE_ADMIN), IdleMs: ptr(int64(90_000)),
			Changes: []*fsmpb.AttributeChange{{Name: "hydrastore.x.note", Value: []byte(`"mine"`)}}})},
		{"patch_preferences", patchPreferences(&fsmpb.PatchPreferences{
			Validated: true,
			KeyHash:   bytesOf(keyOf(6)), Address: goldenAddress(2),
			Changes: []*fsmpb.AttributeChange{{Name: "colour", Value: []byte(`"green"`)}, {Name: "size", Delete: true}}})},
		{"put_policy_hex", putPolicy(hex)},
		{"create_session_hex", create(withHex)},
		{"create_session_carried", create(tookAlong)},
		{"create_session_node_only", create(nodeOnly)},
		{"create_session_revokes", create(ending)},
		{"create_session_writes_local", create(local)},
		{"create_session_carries", create(carrying)},
		{"put_user_renamed", putUser(&fsmpb.PutUser{
			Name: "old", Mode: fsmpb.PutUser_MODE_UPDATE, NewName: "elder", ResetAttempts: ptr(uint32(7)),
			Caller: system()})},
		{"reset_attempts_user", &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: &fsmpb.ResetAttempts{
			User: "ann", UserHash: 7, Caller: system()}}}},
		{"reset_attempts_address", &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: &fsmpb.ResetAttempts{
			Address: goldenAddress(3), Caller: system()}}}},
		{"patch_attributes_long", patch(&fsmpb.PatchAttributes{
			KeyHash: bytesOf(keyOf(40)), Caller: system(), MaxAttributesBytes: contract.MaxAttributesBytes,
			Changes: []*fsmpb.AttributeChange{{Name: "long", Value: []byte("1")}}})},
		{"put_application", putApplication(shop)},
		{"transact", transact(&fsmpb.Transact{
			Caller: callerKey(70), MaxValueBytes: 100_000, Transactions: goldenTransactions(), Ticket: 3, Application: "shop",
			Incidents: []*fsmpb.Incident{{Kind: "unsupported_command", Detail: "xadd", Count: 2}}})},
		{"put_application_again", putApplication(&fsmpb.PutApplication{
			Name: "shop", Settings: &fsmpb.ApplicationSettings{Policy: "default"}, Caller: system(),
			Key: &fsmpb.CreateSession{KeyHash: bytesOf(keyOf(71)), Id: bytesOf(idOf(71)), Policy: "web"}})},
		{"classify", &fsmpb.Command{Kind: &fsmpb.Command_Classify{Classify: &fsmpb.Classify{
			Application: "shop", Generation: 2, DetectedFramework: "laravel"}}}},
		{"put_application_other", putApplication(application("forum", 72))},
		{"delete_application", deleteApplication(&fsmpb.DeleteApplication{Name: "forum", Caller: system()})},
		{"query_seal_keys", sealQuery().Command()},
		{"reply_seal_keys", fsm.SealKeyReply{QueryID: sealQuery().ID, Node: "node-a", Opens: true}.Command()},
		{"create_session_identity", create(known)},
		{"delegate_session", delegate(script)},
		{"create_session_at_site", create(browser)},
		{"issue_site_code", issueCode(96)},
		{"redeem_site_code", redeemCode(96, 97)},
		{"issue_site_code_again", issueCode(98)},
		{"redeem_site_code_again", redeemCode(98, 94)},
		{"create_session_identity_other", create(other)},
		{"revoke_identity", endIdentity(&fsmpb.RevokeIdentity{
			SubjectHash: identityOf(1), SidHash: identityOf(3), RealmUsers: []string{"members/42"}, TokenHash: identityOf(4),
			TokenExpiryMs: start + 600_000, Caller: system()})},
		{"put_policy_device", putPolicy(device)},
		{"create_session_device", create(onDevice)},
		{"bind_device", bind(binding)},
		{"rotate_by_device", &fsmpb.Command{Kind: &fsmpb.Command_RotateByDevice{RotateByDevice: &fsmpb.RotateByDevice{
			Id: bytesOf(idOf(190)), KeyHash: bytesOf(keyOf(191)), Address: goldenAddress(9), SuccessorHash: bytesOf(keyOf(192)),
			KeyMs: keyMS}}}},
		{"hold_lease", holdLease(&fsmpb.HoldLease{Name: "webhook", LeaseMs: 15_000, Note: []byte("1a2b-1:7:0")})},
		{"report_memory", reportMemory(1<<30, "node-b")},
		{"chunk", chunk(&fsmpb.Chunk{Id: 7, Total: 9, Owner: bytesOf(keyOf(1)), Data: []byte("first")})},
		{"report_backup", &fsmpb.Command{Kind: &fsmpb.Command_ReportBackup{
			ReportBackup: &fsmpb.ReportBackup{Caller: &fsmpb.Caller{System: true}},
		}}},
		{"put_second_factors", putSecondFactors(&fsmpb.PutSecondFactors{
			User: "enrolled", ExpectedVersion: ptr(uint64(0)), Reason: fsmpb.PutSecondFactors_REASON_ENROLLED,
			SetupTokenHash: bytesOf(keyOf(4)),
			Caller:         system(), ExceptId: bytesOf(idOf(1)), Factors: &fsmpb.SecondFactors{
				Version: 1, Handle: bytesOf(idOf(2)), SealedTotpSecret: sealedValue(2, 't'), TotpStep: 7,
				RecoveryHashes: [][]byte{bytesOf(keyOf(3))}, Passkeys: []*fsmpb.Passkey{{
					Id: []byte("id"), PublicKey: []byte("key"), Host: "login.example.com", Label: "laptop", CreatedMs: start,
					SignCount: 3, BackupEligible: true,
				}},
			}})},
		{"create_session_rechecked", create(&fsmpb.CreateSession{
			KeyHash: bytesOf(keyOf(186)), Id: bytesOf(idOf(186)), User: "rechecked", External: &fsmpb.ExternalLogin{
				Claims: &fsmpb.Claims{ExpiryMs: start + 7_200_000, RecheckMs: start + 300_000, Unconfirmed: true},
			},
		})},
		{"recheck_user", &fsmpb.Command{Kind: &fsmpb.Command_RecheckUser{RecheckUser: &fsmpb.RecheckUser{
			User: "rechecked", Outcome: fsmpb.RecheckUser_OUTCOME_CONFIRMED, StartedMs: start + 3_600_000,
			NextMs: start + 3_900_000, Claims: &fsmpb.Claims{Groups: []string{"hr"}, ExpiryMs: start + 9_000_000},
			Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER}}, Policies: []string{"web"},
		}}}},
		{"create_session_refused", create(&fsmpb.CreateSession{
			KeyHash: bytesOf(keyOf(187)), Id: bytesOf(idOf(187)), User: "refused", External: &fsmpb.ExternalLogin{
				Claims: &fsmpb.Claims{ExpiryMs: start + 7_200_000, RecheckMs: start + 300_000},
			},
		})},
		{"recheck_user_refused", &fsmpb.Command{Kind: &fsmpb.Command_RecheckUser{RecheckUser: &fsmpb.RecheckUser{
			User: "refused", Outcome: fsmpb.RecheckUser_OUTCOME_REFUSED, StartedMs: start + 3_600_000, NextMs: 1,
		}}}},
		{"put_user_invited", putUser(account("invited", ""))},
		{"issue_setup_link", issueSetupLink(&fsmpb.IssueSetupLink{
			User: "invited", TokenHash: bytesOf(keyOf(4)), Password: true, SecondFactor: true, Caller: system(),
		})},
		{"set_password_by_link", &fsmpb.Command{Kind: &fsmpb.Command_SetPasswordByLink{
			SetPasswordByLink: &fsmpb.SetPasswordByLink{
				User: "invited", TokenHash: bytesOf(keyOf(4)), PasswordHash: "$argon2id$chosen", UserHash: 7,
				Address: goldenAddress(9),
			},
		}}},
		{"touch_batch", touchBatch(
			&fsmpb.Touch{Id: bytesOf(idOf(190)), UsedMs: start + 600_000, Tickle: true},
			&fsmpb.Touch{Id: bytesOf(idOf(4)), UsedMs: start + 1000, TtlMs: 60_000, KeyHash: bytesOf(hashOf(4))},
			&fsmpb.Touch{Id: bytesOf(idOf(4)), UsedMs: start + 1000, Timestamps: &fsmpb.TimestampUpdate{
				Field: []byte("at"), Digest: bytesOf(hashOf(5)), Changes: timestampUpdate("at 2", 3, "1").Changes,
			}})},
		{"create_session_for_site_key", create(providerLoginAtSite(175, "corp.bob"))},
		{"create_site_key", createSiteKey(175, 176)},
		{"create_session_provider", create(providerLogin(170, "corp.ann"))},
		{"revalidate_session", revalidate(&fsmpb.RevalidateSession{
			Id: bytesOf(idOf(170)), DueMs: start + 300_000, Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER}},
			Provider: &fsmpb.ProviderSession{Tokens: []byte("second"), DueMs: start + 600_000, Unconfirmed: true},
			Claims:   &fsmpb.Claims{Email: "a@example.org", Groups: []string{"hr"}, ExpiryMs: start + 7_200_000}})},
		{"revalidate_session_revokes", revalidate(&fsmpb.RevalidateSession{
			Id: bytesOf(idOf(170)), DueMs: start + 600_000, SharesTokens: true,
			Refusal: fsmpb.RevalidateSession_REFUSAL_RENAMED,
		})},
		{"login_failed_at_provider", loginFailed(&fsmpb.LoginFailed{
			User: "corp.bob", Subject: "s-2", Reason: fsmpb.LoginFailed_REASON_NOT_ALLOWED,
		})},
		{"take_attempt_after_reset", takeAttempt(attempt)},
		{"put_application_without_key", &fsmpb.Command{Kind: &fsmpb.Command_PutApplication{
			PutApplication: &fsmpb.PutApplication{
				Name: "declared", Create: true, Salt: bytesOf(keyOf(1)), Caller: system(),
				Settings: &fsmpb.ApplicationSettings{Policy: session.DefaultPolicyName},
			}}}},
		{"declare_keys", &fsmpb.Command{Kind: &fsmpb.Command_DeclareKeys{DeclareKeys: &fsmpb.DeclareKeys{
			User: "declared", Role: fsmpb.Role_ROLE_SERVICE, KeyHashes: [][]byte{bytesOf(keyOf(122))},
			RevokedIds: [][]byte{bytesOf(idOf(123))}, Caller: system(),
		}}}},
		{"pause_application", pauseApplication("shop")},
	}
}

// goldenTransactions use all fields. The last one conflicts and leaves a reservation.
func goldenTransactions() []*fsmpb.Transaction {
	stale := setText(1, "late", "members/42")
	stale.Hints[0].FreshIds, stale.Hints[0].LoadedSeq = true, 99
	both := operation("mset", "n", "1", sessionKey(5), "x")
	both.Db, both.InScript, both.Hints = 3, true, []*fsmpb.OwnerHint{{Arg: 2}}
	return []*fsmpb.Transaction{
		transaction(75, setText(1, "cart", "members/42"), operation("hset", sessionKey(2), "user", "7"), both),
		transaction(76, operation("rename", sessionKey(1), sessionKey(4)), operation(fsm.OpWatch, "w")),
		transaction(77, operation("sadd", "s", "a", "b", "c"),
			operation("spop", "s")),
		transaction(78, operation("zadd", "z", "-inf", "a", "0.1", "b"), operation("xadd", "x", "1-2", "field", "value")),
		{Operations: []*fsmpb.Operation{stale, operation("hgetall", sessionKey(2))}, Imported: true},
		{Watches: []*fsmpb.Watch{{Db: 3, Key: []byte("n"), Token: 1, Existed: true}}},
		{Operations: []*fsmpb.Operation{both}, Digest: []byte("other"), NowMs: start},
	}
}

// rotationAt rotates a key from the address that the golden history's session is bound to.
func rotationAt(n, successor int) *fsmpb.RotateSession {
	c := rotationRequest(n, successor)
	c.Address = goldenAddress(2)
	return c
}

func goldenAddress(n byte) []byte {
	return []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 192, 0, 2, n}
}

// goldenLogs applies the golden histories, and hands each step's entry and outcome to see.
func goldenLogs(t *testing.T, see func(name string, entry []byte, r *fsmpb.Result)) (logs []*log) {
	t.Helper()
	for _, history := range goldenHistories() {
		l := newLog(t, fsm.Options{})
		for _, step := range history.steps {
			r := l.must(step.command)
			see(step.name, l.entries[len(l.entries)-1], r)
			l.clock += 250
		}
		logs = append(logs, l)
	}
	return logs
}

// The encoding and result of every command are part of the format level. If this test fails, a new level is needed.
func TestGolden_CommandEncoding(t *testing.T) {
	t.Parallel()
	goldenLogs(t, func(name string, entry []byte, r *fsmpb.Result) {
		result, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		golden(
			t,
			name+".golden",
			[]byte(fmt.Sprintf("entry %s\nresult %s\n", hex.EncodeToString(entry), hex.EncodeToString(result))),
		)
	})
}

// Applying the entries in the golden files produces the golden snapshots.
func TestGolden_Snapshot(t *testing.T) {
	t.Parallel()
	logs := goldenLogs(t, func(string, []byte, *fsmpb.Result) {})
	for n, history := range goldenHistories() {
		snapshot := snapshotOf(t, logs[n].m)
		golden(t, history.snapshot, []byte(hex.Dump(snapshot)))
		m := fsm.New(fsm.Options{})
		for i, step := range history.steps {
			if _, err := m.Apply(uint64(11+i), term, goldenEntry(t, step.name)); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(snapshotOf(t, m), snapshot) {
			t.Fatalf("the golden entries make another state than %s", history.snapshot)
		}
		if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
			t.Fatalf("the restored state of %s has another snapshot", history.snapshot)
		}
	}
}

// goldenEntry reads the entry in a golden file.
func goldenEntry(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".golden"))
	if err != nil {
		t.Fatal(err)
	}
	line, _, _ := strings.Cut(strings.TrimPrefix(string(text), "entry "), "\n")
	entry, err := hex.DecodeString(line)
	if err != nil {
		t.Fatal(err)
	}
	return entry
}

func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *writeGolden {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s is\n%s, want\n%s", name, got, want)
	}
}

// The golden snapshots become the fixtures of a release, so they must hold a record of every kind.
func TestGolden_SnapshotsHoldEveryRecordKind(t *testing.T) {
	t.Parallel()
	found := map[block.RecordKind]bool{}
	for _, l := range goldenLogs(t, func(string, []byte, *fsmpb.Result) {}) {
		note := func(kind block.RecordKind, _ []byte) error { found[kind] = true; return nil }
		if err := block.Read(bytes.NewReader(snapshotOf(t, l.m)), note); err != nil {
			t.Fatal(err)
		}
	}
	for kind := block.Header; kind <= block.KindCount; kind++ {
		if !found[kind] {
			t.Errorf("no golden snapshot has a record of kind %d", kind)
		}
	}
}

const (
	formatLevelsFile   = "format_levels.txt"
	formatLevelsHeader = "# The format level that introduced each element of the log. " +
		"scripts/compatibility writes this file.\n"
)

// Every field, enum value and Redis command has a recorded format level. -update gives new ones this build's level.
func TestGolden_FormatLevels(t *testing.T) {
	t.Parallel()
	operations := appdb.InternalOperations()
	for _, c := range keyspace.Commands() {
		operations = append(operations, c.Name)
	}
	clusterEntries := schema.MessageElements("cluster ", new(clusterpb.Internal).ProtoReflect().Descriptor())
	recorded := string(testutil.ReadFile(t, formatLevelsFile))
	levels, want := schema.ParseLevels(recorded), formatLevelsHeader
	for _, element := range append(clusterEntries, schema.Elements(operations)...) {
		name, _, _ := strings.Cut(element, " = ")
		level := levels[name]
		if level == 0 || level > fsm.SupportedFormatLevel {
			level = fsm.SupportedFormatLevel
		}
		want += fmt.Sprintf("%d %s\n", level, element)
	}
	if *writeGolden {
		testutil.WriteFile(t, []byte(want), formatLevelsFile)
	} else if recorded != want {
		t.Errorf("%s does not match the schema and the Redis commands: run scripts/compatibility", formatLevelsFile)
	}
}

// formatDigest returns a level and the SHA-256 of the elements that exist at that level.
func formatDigest(t *testing.T, level int) string {
	sum := sha256.New()
	for line := range strings.Lines(string(testutil.ReadFile(t, formatLevelsFile))) {
		digits, _, _ := strings.Cut(line, " ")
		if introduced, err := strconv.Atoi(digits); err == nil && introduced <= level {
			sum.Write([]byte(line))
		}
	}
	return fmt.Sprintf("%d %x\n", level, sum.Sum(nil))
}

// The nodes of a release announce its level, so nothing may be added to that level, changed or removed afterwards.
func TestCompatibility_FormatLevel(t *testing.T) {
	t.Parallel()
	const file = "format_level.txt"
	testutil.ForEachRelease(t, *writeRelease, func(t *testing.T, dir string) {
		testutil.WriteFile(t, []byte(formatDigest(t, fsm.SupportedFormatLevel)), dir, file)
	}, func(t *testing.T, dir string) {
		saved, level := string(testutil.ReadFile(t, dir, file)), 0
		if _, err := fmt.Sscan(saved, &level); err != nil || level > fsm.SupportedFormatLevel {
			t.Fatalf("the release has level %d: %v", level, err)
		}
		if formatDigest(t, level) != saved {
			t.Errorf("the elements of level %d have changed since the release. To add one, revert %s, raise "+
				"SupportedFormatLevel and run scripts/compatibility", level, formatLevelsFile)
		}
	})
}

// releaseKeyrings returns the keys of a release's backups, by the suffix of the file's name.
func releaseKeyrings(t *testing.T) map[string]encryption.Keyring {
	keys, err := encryption.ParseKeyring(testutil.ReleaseEncryptionKey)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]encryption.Keyring{".plain.backup": {}, ".encrypted.backup": keys}
}

// The log entries, the snapshot and the backups of a release each produce the state that they did in that release.
func TestCompatibility_State(t *testing.T) {
	t.Parallel()
	testutil.ForEachRelease(t, *writeRelease, writeReleaseState, func(t *testing.T, dir string) {
		snapshots, err := filepath.Glob(filepath.Join(dir, "*.snapshot"))
		if err != nil || len(snapshots) == 0 {
			t.Fatalf("found no snapshot: %v", err)
		}
		for _, file := range snapshots {
			base, want := strings.TrimSuffix(file, ".snapshot"), testutil.ReadFile(t, file)
			machines := map[string]*fsm.Machine{
				".snapshot": restored(t, want, fsm.Options{}), ".entries": replayed(t, base+".entries"),
			}
			for suffix, keys := range releaseKeyrings(t) {
				machines[suffix] = restoredFromBackup(t, base+suffix, keys)
			}
			for suffix, m := range machines {
				if !slices.Equal(snapshotOf(t, m), want) {
					t.Errorf("%s%s produces another state than in the release", base, suffix)
				}
			}
		}
	})
}

// writeReleaseState saves each golden history as length-prefixed entries, as a snapshot and as backups.
func writeReleaseState(t *testing.T, dir string) {
	for i, l := range goldenLogs(t, func(string, []byte, *fsmpb.Result) {}) {
		base := filepath.Join(dir, fmt.Sprint("history", i+1))
		var entries []byte
		for _, entry := range l.entries {
			entries = protowire.AppendBytes(entries, entry)
		}
		testutil.WriteFile(t, entries, base+".entries")
		testutil.WriteFile(t, snapshotOf(t, l.m), base+".snapshot")
		for suffix, keys := range releaseKeyrings(t) {
			var file bytes.Buffer
			state := l.m.Snapshot()
			err := backup.Write(&file, "golden", state, keys)
			state.Release()
			if err != nil {
				t.Fatal(err)
			}
			testutil.WriteFile(t, file.Bytes(), base+suffix)
		}
	}
}

func replayed(t *testing.T, file string) *fsm.Machine {
	t.Helper()
	l := newLog(t, fsm.Options{})
	for entries := testutil.ReadFile(t, file); len(entries) > 0; {
		entry, n := protowire.ConsumeBytes(entries)
		l.index++
		if _, err := l.m.Apply(l.index, term, entry); err != nil || n < 0 {
			t.Fatalf("%s: %v", file, err)
		}
		entries = entries[n:]
	}
	return l.m
}

func restoredFromBackup(t *testing.T, file string, keys encryption.Keyring) *fsm.Machine {
	t.Helper()
	m := fsm.New(fsm.Options{})
	r, err := backup.NewReader(bytes.NewReader(testutil.ReadFile(t, file)))
	if err == nil {
		err = r.Restore(m, keys)
	}
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return m
}
