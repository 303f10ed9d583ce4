package fsm_test

import (
	"cmp"
	"crypto/sha256"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// firstRestore is the number of a cluster's first restore.
const firstRestore = 2

// goldenMigration is a history in which every migration command succeeds, with all its fields. It ends in
// PhaseMigrated.
func goldenMigration() []goldenStep {
	const origin = "golden-source"
	standard := timers("default", 1_800_000, 43_200_000, -1)
	standard.Caller = nil
	web := timers("web", 600_000, 7_200_000, 60_000)
	web.Caller, web.InactivityMs, web.PermanentAllowed = nil, ptr(int64(3_600_000)), ptr(true)
	key := putSealKey(0)
	ann := &fsmpb.StoredAccount{
		PasswordHash: "$argon2id$ann", Md5Verifier: sealedMD5(1+3, 'm'), Md5Login: true,
		Roles:    []fsmpb.Role{fsmpb.Role_ROLE_USER, fsmpb.Role_ROLE_SERVICE},
		Policies: []string{"web", "default"}, CreatedMs: start - 9_000_000, Version: 400,
		Email: "ann@example.org", Groups: []string{"finance", "ops"}, Sites: []string{"wiki.example"},
	}
	first := &fsmpb.StoredSession{
		KeyHash: bytesOf(keyOf(1)),
		Id:      bytesOf(idOf(1)), User: "ann", Policy: "web", Number: 3, CreatedMs: start - 5_000_000,
		LastUseMs: start - 2000, LastActivityMs: start - 3000,
		AuthMs: start - 4000, IdleMs: ptr(int64(900_000)), WindowMs: 20_000, BindAddress: true, SecondFactor: true,
		Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER},
		Methods: []fsmpb.Method{
			fsmpb.Method_METHOD_PASSWORD,
			fsmpb.Method_METHOD_SERVICE,
		}, Address: goldenAddress(3), UserAgent: "curl/8",
		Attributes: []*fsmpb.Attribute{
			{Name: "cart", Value: []byte(`[1,2]`)},
			{Name: "token", Value: sealedValue(1+3, 't')},
		}, AttributesVersion: 420,
		Retired: []*fsmpb.RetiredKey{
			{Hash: bytesOf(keyOf(2))},
			{Hash: bytesOf(keyOf(3)), GraceMs: start + 20_000, Sealed: sealed(3, 1)},
		},
	}
	onDevice := &fsmpb.StoredSession{
		KeyHash: bytesOf(keyOf(90)), Id: bytesOf(idOf(90)), User: "ann", Policy: "web", Number: 6,
		CreatedMs: start - 800, LastUseMs: start - 800, LastActivityMs: start - 800, AuthMs: start - 800,
		Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER}, Methods: []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD},
		Device: &fsmpb.StoredDevice{
			PublicKey: []byte("a public key"), Secret: bytesOf(keyOf(91)), KeyExpiryMs: start + keyMS, KeyMs: keyMS,
			Reported: true,
		},
	}
	permanent := &fsmpb.StoredSession{
		KeyHash: bytesOf(keyOf(4)),
		Id:      bytesOf(idOf(4)), User: "zoë", Policy: "web", Number: 7, CreatedMs: start - 1000, LastUseMs: start - 1000,
		LastActivityMs: start - 1000,
		AuthMs:         start - 1000, Permanent: true, Node: "node-b", Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER},
		Methods: []fsmpb.Method{fsmpb.Method_METHOD_DIRECTORY},
		Claims:  &fsmpb.Claims{Email: "zoe@example.org", Groups: []string{"hr"}, ExpiryMs: start + 7_200_000},
	}
	ofShop := &fsmpb.StoredSession{
		Id: bytesOf(idOf(5)), User: "members/42", Policy: "web", Number: 3,
		CreatedMs: start - 1000, LastUseMs: start - 1000, LastActivityMs: start - 1000, AuthMs: start - 1000,
		IdleMs: ptr(int64(600_000)), WindowMs: 18_750, Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER},
		Methods: []fsmpb.Method{fsmpb.Method_METHOD_SERVICE}, AttributesVersion: 430,
		Value: &fsmpb.StoredValue{
			Application: "shop", Database: 3, Name: []byte(sessionKey(1)), Value: []byte("\x02\x04user\x0242"),
		},
	}
	ofProvider := &fsmpb.StoredSession{
		KeyHash: bytesOf(keyOf(170)), Id: bytesOf(idOf(170)), User: "members/42", Policy: "web", Number: 4,
		CreatedMs: start - 700, LastUseMs: start - 700, LastActivityMs: start - 700, AuthMs: start - 9000,
		Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER}, Methods: []fsmpb.Method{fsmpb.Method_METHOD_OIDC},
		SubjectHash: identityOf(170), Claims: &fsmpb.Claims{ExpiryMs: start + 3_600_000},
		Provider: &fsmpb.ProviderSession{Tokens: []byte("sealed"), DueMs: start + 300_000},
	}
	first.Label, first.SubjectHash, first.SidHash = "laptop", identityOf(1), identityOf(2)
	first.Audience = "site:wiki.example.com"
	delegated := &fsmpb.StoredSession{
		Audience: first.Audience,
		KeyHash:  bytesOf(keyOf(6)), Id: bytesOf(idOf(6)), User: "ann", Policy: "web", Number: 5, Label: "backup script",
		CreatedMs: start - 900, LastUseMs: start - 900, LastActivityMs: start - 900, AuthMs: start - 900,
		IdleMs: ptr(int64(0)), Parent: bytesOf(idOf(1)), Roles: []fsmpb.Role{fsmpb.Role_ROLE_USER},
		Methods: []fsmpb.Method{fsmpb.Method_METHOD_DELEGATION},
	}
	return []goldenStep{
		{
			"begin_import_early",
			beginImport(
				&fsmpb.BeginImport{Origin: origin, History: 1, Policies: []*fsmpb.StoredPolicy{{Policy: standard}}, LastSealKey: 1},
			),
		},
		{"begin_import", beginImport(&fsmpb.BeginImport{
			Origin: origin, Restart: true, History: 2, Policies: []*fsmpb.StoredPolicy{{Policy: standard, Version: 12},
				{Policy: web, Version: 300}},
			SealKeys: []*fsmpb.StoredSealKey{
				{Id: 3, Salt: key.Salt, MemoryKib: 64, Iterations: 3, Parallelism: 4, Check: key.Check},
			}, LastSealKey: 5,
			Limits: &fsmpb.StoredLimits{
				MaxSessions: 1000,
				OnLimit:     fsmpb.OnLimit_ON_LIMIT_EVICT_IDLE,
				Version:     200,
			}, Floor: 17, Version: 500})},
		{"import_revisions", importRevisions(&fsmpb.ImportRevisions{
			Origin: origin, ImportId: 3, Policies: []*fsmpb.StoredRevisions{
				{
					Policy: "web",
					Lifetimes: []*fsmpb.StoredLifetime{
						{UntilMs: start - 4_000_000, LifetimeMs: 6_000_000},
						{UntilMs: start - 4_500_000, LifetimeMs: 5_900_000},
					},
				}}})},
		{"import_users", importUsers(&fsmpb.ImportUsers{Origin: origin, ImportId: 3, Users: []*fsmpb.StoredUser{
			{
				Name:        "ann",
				LastNumber:  9,
				Preferences: []*fsmpb.Attribute{{Name: "colour", Value: []byte(`"green"`)}},
				Account:     ann,
			},
			{Name: "zoë", LastNumber: 7}, {Name: "bare", LastNumber: 30}, {Name: "members/42", LastNumber: 4},
			{
				Name:       "shop",
				LastNumber: 2,
				Account: &fsmpb.StoredAccount{
					Roles: []fsmpb.Role{fsmpb.Role_ROLE_SERVICE}, CreatedMs: start - 100, Version: 451,
					Application: &fsmpb.StoredApplication{
						Settings:  &fsmpb.ApplicationSettings{Policy: "web", Realm: "members", Profile: "name: own"},
						Salt:      bytesOf(keyOf(73)),
						CreatedMs: start - 100,
					},
				},
			},
			{
				Name:       "off",
				LastNumber: 2,
				Account: &fsmpb.StoredAccount{
					Roles:     []fsmpb.Role{fsmpb.Role_ROLE_USER},
					Disabled:  true,
					CreatedMs: start - 100,
					Version:   450,
					Pin:       &fsmpb.Pin{Issuer: "https://id.example", Subject: "s-9"},
				},
			},
		}})},
		{
			"import_sessions",
			importSessions(
				&fsmpb.ImportSessions{
					Origin: origin, ImportId: 3,
					Sessions: []*fsmpb.StoredSession{first, permanent, ofShop, delegated, onDevice, ofProvider},
				},
			),
		},
		{"import_keys", &fsmpb.Command{Kind: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{
			Origin: origin, ImportId: 3, Keys: []*fsmpb.StoredKey{goldenListPart(0), goldenListPart(2), goldenListPart(0)},
			Tombstones: []*fsmpb.Tombstone{{
				Application: "shop", Name: bytesOf(hashOf(7)), User: bytesOf(idOf(7)), ExpireAt: start + 600_000,
			}}}}}},
		{"finish_import", finishRestore(3, origin, 3, 6)},
		{"close_cluster", closeCluster()},
		{"open_cluster", openClosing(1)},
		{"close_cluster_again", closeCluster()},
		{"leave_cluster", leaveCluster(2, "golden-target")},
	}
}

func goldenListPart(offset uint64) *fsmpb.StoredKey {
	const db = 3
	name := []byte("queue")
	if offset > 0 {
		salt := bytesOf(keyOf(73))
		hash := sha256.Sum256(append(salt, name...))
		hash[len(hash)-1] ^= db
		name = hash[:]
	}
	return &fsmpb.StoredKey{
		Application: "shop", Db: db, Name: name, ExpireAt: start + 600_000, Type: 3, Offset: offset,
		Elements: [][]byte{[]byte("a"), []byte("b")},
	}
}

func beginImport(c *fsmpb.BeginImport) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_BeginImport{BeginImport: c}}
}

func importRevisions(c *fsmpb.ImportRevisions) *fsmpb.Command {
	c.ImportId = cmp.Or(c.ImportId, firstRestore)
	return &fsmpb.Command{Kind: &fsmpb.Command_ImportRevisions{ImportRevisions: c}}
}

func importUsers(c *fsmpb.ImportUsers) *fsmpb.Command {
	c.ImportId = cmp.Or(c.ImportId, firstRestore)
	return &fsmpb.Command{Kind: &fsmpb.Command_ImportUsers{ImportUsers: c}}
}

func importSessions(c *fsmpb.ImportSessions) *fsmpb.Command {
	c.ImportId = cmp.Or(c.ImportId, firstRestore)
	return &fsmpb.Command{Kind: &fsmpb.Command_ImportSessions{ImportSessions: c}}
}

func finishImport(origin string, users, sessions uint64) *fsmpb.Command {
	return finishRestore(firstRestore, origin, users, sessions)
}

func finishRestore(restoreNumber uint64, origin string, users, sessions uint64) *fsmpb.Command {
	return &fsmpb.Command{
		Kind: &fsmpb.Command_FinishImport{
			FinishImport: &fsmpb.FinishImport{Origin: origin, Users: users, Sessions: sessions, ImportId: restoreNumber},
		},
	}
}

func closeCluster() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_CloseCluster{CloseCluster: &fsmpb.CloseCluster{}}}
}

func openCluster() *fsmpb.Command { return openClosing(0) }

func openClosing(closing uint64) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_OpenCluster{OpenCluster: &fsmpb.OpenCluster{CloseId: closing}}}
}

func leaveCluster(closing uint64, target string) *fsmpb.Command {
	return &fsmpb.Command{
		Kind: &fsmpb.Command_LeaveCluster{LeaveCluster: &fsmpb.LeaveCluster{CloseId: closing, Target: target}},
	}
}

func forceOpen() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_OpenCluster{OpenCluster: &fsmpb.OpenCluster{Force: true}}}
}
