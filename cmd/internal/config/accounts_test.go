package config_test

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

func randomHexKey() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(rand.Text()))) }

func writeAccountKeys(t *testing.T, keys ...string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(strings.Join(keys, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoad_DeclaredAccounts(t *testing.T) {
	t.Parallel()
	first, second, third, revoked := randomHexKey(), randomHexKey(), randomHexKey(), session.ID{1}
	c, err := load(t, fmt.Sprintf(`
applications:
  Shop:
    keys_file: %s
    revoked_keys: ["%s"]
    framework: express
    session_patterns: ["myapp:{id}"]
    max_memory: 1MiB
    scripts: false
`, writeAccountKeys(t, first, second), revoked),
		[]string{"HYDRASTORE_API_KEYS={nightly: {role: backup, keys_file: " + writeAccountKeys(t, third) + "}}"}, nil)
	hash := func(key string) session.KeyHash { return sha256.Sum256([]byte(key)) }
	want := []node.DeclaredAccount{
		{Name: "shop", Role: session.RoleService, Keys: []session.KeyHash{hash(first), hash(second)},
			RevokedKeys: []session.ID{revoked}, Application: &session.Application{
				Name: "shop", Policy: contract.PresetApplication, Framework: "express", SessionPatterns: []string{"myapp:{id}"},
				MaxMemoryBytes: 1 << 20, Eviction: session.EvictAnonymous, ScriptsDisabled: true,
			}},
		{Name: "nightly", Role: session.RoleBackup, Keys: []session.KeyHash{hash(third)}},
	}
	if err != nil || !reflect.DeepEqual(c.Accounts, want) {
		t.Errorf("got %+v, %v; want %+v", c.Accounts, err, want)
	}
}

func TestLoad_RejectsInvalidAccountsWithoutRevealingKeys(t *testing.T) {
	t.Parallel()
	const shop, weak = "applications: {shop: {keys_file: FILE}}", "key 1 in"
	key := randomHexKey()
	for name, c := range map[string]struct{ key, yaml, want string }{
		"password":       {"correct-horse-battery-staple", shop, weak},
		"128 bits":       {key[:32], shop, weak},
		"one digit":      {strings.Repeat("7", 64), shop, weak},
		"repeated":       {key[:32] + key[:32], shop, weak},
		"empty file":     {" ", shop, "at least one key"},
		"key as path":    {key, "applications: {shop: {keys_file: " + key + "}}", "not a key"},
		"key as account": {key, "applications: {shop: " + key + "}", "keys_file is required"},
		"key as field":   {key, "applications: {shop: {key: " + key + "}}", "no such setting"},
		"key as ID":      {key, "applications: {shop: {keys_file: FILE, revoked_keys: [" + key + "]}}", "26 characters"},
		"framework":      {key, "applications: {shop: {keys_file: FILE, framework: nope}}", "framework"},
		"no role":        {key, "api_keys: {robot: {keys_file: FILE}}", "role is required"},
		"admin":          {key, "api_keys: {robot: {keys_file: FILE, role: admin}}", "use service or"},
		"shared key":     {key, shop + "\napi_keys: {robot: {keys_file: FILE, role: backup}}", "also declared for shop"},
		"shared name":    {key, shop + "\napi_keys: {SHOP: {keys_file: FILE, role: backup}}", "declared twice"},
	} {
		_, err := load(t, strings.ReplaceAll(c.yaml, "FILE", writeAccountKeys(t, c.key)), nil, nil)
		got := fmt.Sprint(err)
		leaksKey := len(c.key) > 1 && strings.Contains(got, c.key[:16])
		if !strings.Contains(got, c.want) || leaksKey {
			t.Errorf("%s: got %v, want %q and no key", name, err, c.want)
		}
	}
}
