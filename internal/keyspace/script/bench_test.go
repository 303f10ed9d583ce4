package script_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
)

const rateLimit = `
local key = KEYS[1] .. ':' .. math.floor(ARGV[2] / 60)
local hits = redis.call('INCR', key)
if hits == 1 then redis.call('PEXPIRE', key, tonumber(ARGV[1])) end
return {hits, redis.call('PTTL', key)}`

func BenchmarkRun_RateLimit(b *testing.B) {
	s, err := script.Compile(rateLimit)
	if err != nil {
		b.Fatal(err)
	}
	in := script.Invocation{
		Keys: []string{"limit:alice"}, Args: []string{"60000", "1700000000"},
		Call: func([]string) keyspace.Reply { return keyspace.Int(1) },
	}
	b.ReportAllocs()
	for b.Loop() {
		if reply, err := s.Run(b.Context(), in); err != nil || len(reply.Elems) != 2 {
			b.Fatal(reply, err)
		}
	}
}

func BenchmarkCompile_RateLimit(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		if _, err := script.Compile(rateLimit); err != nil {
			b.Fatal(err)
		}
	}
}
