package redis_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

// This test covers every form of every command that libraries were seen to send, and those in Redis' guide for
// sessions.
//
// The date is 2026-01-02 (nodetest.Start).
func TestCommands_Reply(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"strings": `
			GET k → null
			SET k v → +OK
			GET k → "v"
			get k → "v"
			TTL k → :-1
			SET k v EX 1800 → +OK
			TTL k → :1800
			SET k w PX 1800000 → +OK
			PTTL k ~ :1
			SET k x NX → null
			SET k x PX 1800000 NX → null
			SET k x NX PX 1800000 → null
			SET k x NX EX 1800 → null
			SET new x NX EX 1800 → +OK
			SET none x XX → null
			SET k x XX → +OK
			SET k y KEEPTTL → +OK
			SETEX k 1800 z → +OK
			PSETEX k 1800000 z → +OK
			STRLEN k → :1
			SETNX k a → :0
			SETNX other a → :1
			GETSET k b → "z"
			SET k c GET → "b"
			GETEX k → "c"
			GETEX k EX 100 → "c"
			TTL k → :100
			GETEX k PERSIST → "c"
			TTL k → :-1
			GETEX none EX 100 → null
			GETDEL k → "c"
			GETDEL k → null
			MGET k other new → [null "a" "x"]
			SET k v EX 0 → -ERR invalid expire time in 'set' command
			SET k v EX x → -ERR value is not an integer or out of range
			SET k v EX → -ERR syntax error
			SET k v NX XX → -ERR syntax error
			SET k v EX 1 PX 1 → -ERR syntax error
			SETEX k -1 v → -ERR invalid expire time in 'setex' command
			SET k → -ERR wrong number of arguments for 'set' command`,
		"conditional writes of Redis 8.4 and Valkey 9": `
			SET k new IFEQ old → null
			SET k v IFNE x → +OK
			SET k w IFNE v → null
			SET k w IFEQ v → +OK
			SET k x IFEQ v → null
			SET k x IFEQ w EX 100 → +OK
			SET k y IFEQ x GET → "x"
			SET k z IFEQ x GET → "y"
			GET k → "y"
			SET k z IFDEQ 0 ~ -UNSUPPORTED
			DELEX k IFEQ x → :0
			DELEX k IFNE y → :0
			DELIFEQ k x → :0
			DELIFEQ k y → :1
			EXISTS k → :0
			SET k v → +OK
			DELEX k IFNE x → :1
			DELEX k → :0
			DELEX k IFEQ ~ -ERR wrong number`,
		"names": `
			SET a 1 → +OK
			SET b 1 → +OK
			EXISTS a → :1
			EXISTS a b c a → :3
			TYPE a → +string
			TYPE c → +none
			RENAME a c → +OK
			RENAME a c → -ERR no such key
			RENAMENX c b → :0
			RENAMENX c d → :1
			TOUCH b d x → :2
			DEL d → :1
			DEL d → :0
			UNLINK b c → :1
			DEL → -ERR wrong number of arguments for 'del' command`,
		"time": `
			EXPIRE k 1800 → :0
			TTL k → :-2
			SET k v → +OK
			EXPIRE k 1800 → :1
			TTL k → :1800
			PEXPIRE k 900000 → :1
			TTL k → :900
			EXPIRE k 100 NX → :0
			EXPIRE k 100 GT → :0
			EXPIRE k 100 LT → :1
			TTL k → :100
			EXPIRE k 200 XX → :1
			EXPIRE k 200 YY → -ERR Unsupported option YY
			PERSIST k → :1
			PERSIST k → :0
			EXPIRE k 100 GT → :0
			EXPIREAT k 1767326645 → :1
			EXPIRETIME k → :1767326645
			PEXPIREAT k 1767326600000 → :1
			PEXPIRETIME k → :1767326600000
			PEXPIREAT k 1000 → :1
			EXISTS k → :0
			SET k v → +OK
			EXPIRE k -1 → :1
			EXISTS k → :0`,
		"hashes": `
			HSET k data v expiry 17 → :2
			HSET k data w → :0
			HGETALL k → ["data" "w" "expiry" "17"]
			HGET k data → "w"
			HGET k none → null
			HMGET k data none expiry → ["w" null "17"]
			HEXISTS k data → :1
			HEXISTS k none → :0
			HLEN k → :2
			HKEYS k → ["data" "expiry"]
			HVALS k → ["w" "17"]
			HSTRLEN k data → :1
			HSETNX k data x → :0
			HSETNX k more x → :1
			HINCRBY k n 5 → :5
			HINCRBY k n -2 → :3
			HDEL k n more none → :2
			HMSET k a 1 b 2 → +OK
			TYPE k → +hash
			GET k → -WRONGTYPE Operation against a key holding the wrong kind of value
			MGET k → [null]
			SET s v → +OK
			HSET s a 1 → -WRONGTYPE Operation against a key holding the wrong kind of value
			HGETALL s → -WRONGTYPE Operation against a key holding the wrong kind of value
			HGETALL none → []
			HSET k a → -ERR wrong number of arguments for 'hset' command`,
		"transactions": `
			MULTI → +OK
			SET k v → +QUEUED
			PEXPIREAT k 1767326600000 → +QUEUED
			EXEC → [+OK :1]
			MULTI → +OK
			HSET h last_accessed_at 1 n 2 → +QUEUED
			EXPIRE h 1800 → +QUEUED
			HGETALL h → +QUEUED
			EXEC → [:2 :1 ["last_accessed_at" "1" "n" "2"]]
			MULTI → +OK
			MULTI → -ERR MULTI calls can not be nested
			SET k w → +QUEUED
			DISCARD → +OK
			GET k → "v"
			EXEC → -ERR EXEC without MULTI
			DISCARD → -ERR DISCARD without MULTI
			MULTI → +OK
			XGROUP CREATE k g $ → -UNSUPPORTED XGROUP is not supported by Hydrastore
			SET k w → +QUEUED
			EXEC → -EXECABORT Transaction discarded because of previous errors.
			GET k → "v"
			WATCH k → +OK
			SET k x → +OK
			MULTI → +OK
			SET k y → +QUEUED
			EXEC → null array
			WATCH k → +OK
			MULTI → +OK
			SET k y → +QUEUED
			EXEC → [+OK]
			WATCH k → +OK
			SET k z → +OK
			UNWATCH → +OK
			MULTI → +OK
			GET k → +QUEUED
			EXEC → ["z"]
			MULTI → +OK
			EXEC → []
			MULTI → +OK
			SELECT 1 → +QUEUED
			INCR k → +QUEUED
			INFO nothing → +QUEUED
			EVAL return(redis.call('incr','k')) 0 → +QUEUED
			EXEC → [+OK :1 "" :2]
			GET k → "2"
			MULTI → +OK
			SUBSCRIBE c ~ -UNSUPPORTED
			EXEC ~ -EXECABORT`,
		"the connection": `
			PING → +PONG
			PING x → "x"
			ECHO phpredis:1 → "phpredis:1"
			SELECT 2 → +OK
			SET k v → +OK
			SELECT 0 → +OK
			GET k → null
			SELECT 16 → -ERR DB index is out of range
			SELECT x → -ERR value is not an integer or out of range
			CLIENT SETNAME n → +OK
			CLIENT GETNAME → "n"
			client SETINFO LIB-NAME ioredis → +OK
			CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type external-ip ~ -ERR unknown subcommand
			INFO REPLICATION ~ role:master
			info ~ loading:0
			INFO server ~ os:
			COMMAND DOCS → []
			COMMAND INFO get nope → [["get" :2 [+readonly] :1 :1 :1 [] [] [] []] null]
			COMMAND GETKEYS EVAL x 2 a b c → ["a" "b"]
			INFO keyspace ~ db2:keys=1,expires=0,
			CONFIG GET maxmemory-p* DATABASES → ["DATABASES" "16" "maxmemory-policy" "noeviction"]
			CONFIG SET maxmemory 1 ~ -UNSUPPORTED
			CLIENT TRACKING ON ~ -UNSUPPORTED CLIENT TRACKING
			WAIT 1 0 → :0
			HELLO 4 → -NOPROTO unsupported protocol version
			HELLO ~ "proto" :2
			HELLO 3 ~ "proto" :3
			GET k → null3
			HSET h a 1 → :1
			HGETALL h → {"a" "1"}
			MGET k → [null3]
			RESET → +RESET
			GET k ~ -NOAUTH
			QUIT → +OK
			PING → (closed)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := start(t).open()
			for line := range strings.Lines(script) {
				line = strings.TrimSpace(line)
				if line == "" {
					continue
				}
				command, want, exactly := strings.Cut(line, " → ")
				if !exactly {
					command, want, _ = strings.Cut(line, " ~ ")
				}
				got := w.line(command)
				if (exactly && got != want) || !strings.Contains(got, want) {
					t.Errorf("%s: got %s, want %s", command, got, want)
				}
			}
		})
	}
}

func TestMaxmemoryPolicy_IsNoevictionOnlyIfNothingIsEvicted(t *testing.T) {
	t.Parallel()
	for eviction, want := range map[session.Eviction]struct{ beforeLogin, afterLogin string }{
		session.EvictAnonymous:   {"noeviction", "volatile-lru"},
		session.EvictVolatileTTL: {"volatile-ttl", "volatile-ttl"},
		session.EvictNothing:     {"noeviction", "noeviction"},
	} {
		w := startWith(t, session.Application{Eviction: eviction}).open()
		wantPolicy := func(policy string) {
			t.Helper()
			w.play(`["maxmemory-policy" "`+policy+`"]`, "CONFIG GET maxmemory-policy")
			if info := w.line("INFO memory"); !strings.Contains(info, "maxmemory_policy:"+policy) {
				t.Errorf("%s: got %s, want the policy %s", eviction, info, policy)
			}
		}
		wantPolicy(want.beforeLogin)
		w.play("+OK", "SET sess:1 {in}")
		wantPolicy(want.afterLogin)
	}
}

func TestUnsupported_NamesTheCommand(t *testing.T) {
	t.Parallel()
	w := start(t).open()
	for line, name := range map[string]string{
		"XINFO GROUPS k": "XINFO GROUPS", "XADD k KEEPREF * a b": "XADD KEEPREF", "MEMORY DOCTOR": "MEMORY DOCTOR",
		"SET k v IFDEQ 00": "SET IFDEQ", "XREADGROUP GROUP g c STREAMS k >": "XREADGROUP", "SCRIPT KILL": "KILL",
	} {
		words := strings.Fields(line)
		inScript := append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, words...)
		got := strings.ToUpper(w.do(words...))
		if !strings.HasPrefix(got, "-UNSUPPORTED") || !strings.Contains(got, name) {
			t.Errorf("%s: got %s", line, got)
		}
		if got := w.do(inScript...); !strings.HasPrefix(got, "-UNSUPPORTED") || !strings.Contains(got, words[0]) {
			t.Errorf("%s in a script: got %s", line, got)
		}
	}
}
