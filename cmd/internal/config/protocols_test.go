package config_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/session"
)

// servicesJSON is the block from FairCom's services.json, as its documentation shows it.
const servicesJSON = `
"jsonActionApiDefaults":
  {
    "defaultApi": "hub", "defaultBinaryFormat": "hex", "defaultDatabaseName": "faircom", "defaultDebug": "max", "defaultOwnerName": "admin",
    "defaultResponseOptions": {"binaryFormat": "hex", "dataFormat": "objects", "numberFormat": "number"},
    "idleConnectionTimeoutSeconds": 3600, "idleCursorTimeoutSeconds": 600,
    "defaultRetentionPolicy": "autoPurge", "defaultRetentionUnit": "week", "defaultRetentionPeriod": 4,
    "maxJsonApiSessions": 1024, "maxJsonApiSessionsPerIpAddress": 50, "maxJsonApiSessionsPerUsername": 50,
    "enablePermanentJsonApiSessions": true,
  }
`

func TestLoad_FairComBlock(t *testing.T) {
	t.Parallel()
	c, err := load(t, servicesJSON, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := c.Protocols.FairComDefaults, faircom.DefaultConfig().Defaults; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	want, _ := contract.Preset(contract.PresetFairCom)
	want.PermanentAllowed = true
	if given := c.ConfiguredPolicies(); len(given) != 1 || given[0] != want {
		t.Errorf("got %+v, want %+v", given, want)
	}
}

// A server enables only the configured protocols. dev enables all that are not disabled.
func TestLoad_ProtocolsOffByDefault(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "off.yaml")
	if err := os.WriteFile(path, []byte("protocols: {faircom: false, livejournal: false, netx: false}"),
		0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		in   config.Sources
		want bool
	}{
		"server": {config.Sources{}, false},
		"server, enabled": {config.Sources{Environ: []string{"HYDRASTORE_PROTOCOLS_FAIRCOM=true",
			"HYDRASTORE_PROTOCOLS_LIVEJOURNAL=true", "HYDRASTORE_PROTOCOLS_NETX=true"}}, true},
		"dev":             {config.Sources{Dev: true}, true},
		"dev, turned off": {config.Sources{Dev: true, File: path}, false},
		"dev, by the flag": {config.Sources{Dev: true, Flags: map[string]string{"protocols.faircom": "false",
			"protocols.livejournal": "false", "protocols.netx": "false"}}, false},
	} {
		test.in.Hostname = func() (string, error) { return "here", nil }
		c, err := config.Load(test.in)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for policy, on := range map[string]bool{
			contract.PresetFairCom: c.Protocols.FairCom, contract.PresetLiveJournalShort: c.Protocols.LiveJournal,
			contract.PresetLiveJournalLong: c.Protocols.LiveJournal,
			contract.PresetNetX:            c.Protocols.NetX,
		} {
			named := slices.ContainsFunc(c.Policies, func(p session.Policy) bool { return p.Name == policy })
			if on != test.want || named != test.want {
				t.Errorf("%s: on %v, with the policy %s %v; want %v", name, on, policy, named, test.want)
			}
		}
		if given := c.ConfiguredPolicies(); len(given) != 0 {
			t.Errorf("%s: %v were not given", name, given)
		}
	}
}

// The Redis protocol is off by default and on in dev, and conflicting settings are reported.
// keysEnviron returns an environment with a new encryption key, after the given ones.
func keysEnviron(first string) []string {
	return []string{"HYDRASTORE_ENCRYPTION_KEYS=" + first + encryption.NewKey()}
}

func TestLoad_RedisProtocol(t *testing.T) {
	t.Parallel()
	type flags = map[string]string
	for name, test := range map[string]struct {
		in   config.Sources
		want string // the address, or a part of the error
	}{
		"server": {config.Sources{}, ""},
		"encrypted": {
			config.Sources{Flags: flags{"protocols.redis.listen": ":8703"}, Environ: keysEnviron("")}, ":8703",
		},
		"not encrypted": {config.Sources{Flags: flags{"protocols.redis.listen": ":8703"}}, "needs encryption at rest"},
		"being decrypted": {
			config.Sources{Flags: flags{"protocols.redis.listen": ":8703"}, Environ: keysEnviron("none,")},
			"needs encryption at rest",
		},
		"opted out": {
			config.Sources{Flags: flags{"protocols.redis.listen": ":8703", "protocols.redis.allow_unencrypted": "true"}},
			":8703",
		},
		"dev":             {config.Sources{Dev: true}, "127.0.0.1:8703"},
		"dev, turned off": {config.Sources{Dev: true, Flags: flags{"protocols.redis.listen": ""}}, ""},
		"dev, where each node serves its own sessions": {
			config.Sources{Dev: true, Flags: flags{"storage.shared_sessions": "false"}}, "",
		},
		"each node serves its own sessions": {
			config.Sources{Flags: flags{"storage.shared_sessions": "false", "protocols.redis.listen": ":8703"}},
			"the Redis protocol needs sessions that all nodes serve",
		},
		"the API's port": {
			config.Sources{Flags: flags{"protocols.redis.listen": "127.0.0.1:8700"}}, "already the address of api.listen",
		},
		"no port": {config.Sources{Flags: flags{"protocols.redis.listen": "8703"}}, "host:port is needed here"},
	} {
		test.in.Hostname = func() (string, error) { return "here", nil }
		c, err := config.Load(test.in)
		if got := c.Protocols.RedisListen; err == nil && got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if err != nil && (test.want == "" || test.want == ":8703" || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func TestLoad_Sentinel(t *testing.T) {
	t.Parallel()
	const (
		redis, sentinel = "protocols.redis.listen=:8703 ", "protocols.sentinel.listen=:26379 "
		peer            = "peer.advertise=n1.example:8701 "
		explicit        = "protocols.redis.advertise=a.example:1 protocols.sentinel.advertise=b.example:2 "
	)
	for settings, want := range map[string]string{ // the advertised addresses, or a part of the error
		redis + peer:                "[ ]",
		redis + sentinel + peer:     "[n1.example:8703 n1.example:26379]",
		redis + sentinel + explicit: "[a.example:1 b.example:2]",
		redis + sentinel:            "Sentinel clients would be sent to 127.0.0.1:8703",
		sentinel + peer:             "has no effect without protocols.redis.listen",
		redis + explicit:            "has no effect without protocols.sentinel.listen",

		redis + peer + "protocols.sentinel.listen=:8703":               "already the address of protocols.redis.listen",
		redis + sentinel + peer + "protocols.sentinel.master_name=a/b": "a master name has",
	} {
		flags := map[string]string{"node.name": "n1"}
		for setting := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(setting, "=")
			flags[key] = value
		}
		c, err := config.Load(config.Sources{Flags: flags, Environ: keysEnviron("")})
		got := "[" + c.Protocols.RedisAdvertise + " " + c.Cluster.SentinelAddress + "]"
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", settings, got, want)
		}
	}
}

func TestLoad_ApplicationValueLimit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"": 4 << 20, "1MiB": 1 << 20, " 1 KiB ": 1 << 10, "4097KiB": 0, "0KiB": 0, "65536": 0, "64KB": 0, "-1KiB": 0,
	} {
		flags := map[string]string{}
		if text != "" {
			flags["limits.application_value"] = text
		}
		c, err := config.Load(config.Sources{Flags: flags, Hostname: func() (string, error) { return "here", nil }})
		if got := c.ApplicationValueBytes; (err == nil) != (want != 0) || (err == nil && got != want) {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestMemory_IsConfiguredOrDetected(t *testing.T) {
	t.Parallel()
	load := func(text string) (int64, error) {
		c, err := config.Load(config.Sources{Flags: map[string]string{"limits.memory": text}})
		return c.MemoryLimit(), err
	}
	for text, want := range map[string]int64{
		"700MiB": 700 << 20, "8GiB": 8 << 30, "255MiB": 0, "700MB": 0, "700": 0, "65537GiB": 0, "17179869185GiB": 0,
	} {
		if got, err := load(text); (err == nil) != (want != 0) || (err == nil && got != want) {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
	if got, err := load("0"); err != nil || got < 64<<20 || got >= 1<<46 {
		t.Errorf("detected %d bytes, %v", got, err)
	}
}
