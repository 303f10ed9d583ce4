package profile

import (
	"context"
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// RedisKeyContent is the value of a key, or the part of it that a command writes.
type RedisKeyContent struct {
	kind    keyspace.Type
	text    string
	stored  keyspace.Value // a whole hash
	written []string       // or alternating fields and values
	deleted []string       // or fields

	budget *payload.Budget // nil = one of MaxDecodeBytes
}

// Budgets for decoding.
const (
	// SmallDecodeBytes is cheap enough for every request at once. It covers about 900 serialized values.
	SmallDecodeBytes = 64 << 10
	// MaxDecodeBytes is the most for one value. It covers about 450,000 serialized values.
	MaxDecodeBytes = 32 << 20
)

// WithBudget returns content whose decoding is charged to b. If that exhausts b, the content is unreadable and matches
// no profile.
func (c RedisKeyContent) WithBudget(b *payload.Budget) RedisKeyContent {
	c.budget = b
	return c
}

func (c RedisKeyContent) withDefaultBudget() RedisKeyContent {
	if c.budget == nil {
		c.budget = payload.NewBudget(context.Background(), MaxDecodeBytes)
	}
	return c
}

// ContentFromCommand returns what a command stores under a key. command is lower case, and args start at that key. ok
// is false for commands that neither replace a string nor set or delete fields of a hash. The result refers to args.
func ContentFromCommand(command string, args []string) (content RedisKeyContent, ok bool) {
	if len(args) < 2 {
		return RedisKeyContent{}, false
	}
	switch command {
	case "set", "setnx", "getset", "mset", "msetnx":
		return RedisKeyContent{kind: keyspace.TypeString, text: args[1]}, true
	case "setex", "psetex":
		return ContentFromCommand("set", args[1:])
	case "hset", "hmset", "hsetnx":
		return RedisKeyContent{kind: keyspace.TypeHash, written: args[1:]}, true
	case "hdel":
		return RedisKeyContent{kind: keyspace.TypeHash, deleted: args[1:]}, true
	}
	return RedisKeyContent{}, false
}

// ContentFromValue returns the content of a whole value, which may be nil.
func ContentFromValue(v keyspace.Value) RedisKeyContent {
	if v == nil {
		return RedisKeyContent{}
	}
	c := RedisKeyContent{kind: v.Type(), stored: v}
	if c.kind == keyspace.TypeString {
		for part := range v.Elements() {
			c.text += part
		}
	}
	return c
}

func (c RedisKeyContent) isPartialHashWrite() bool {
	return c.kind == keyspace.TypeHash && c.stored == nil
}

func (c RedisKeyContent) fields() iter.Seq[string] {
	if c.isPartialHashWrite() {
		return slices.Values(c.written)
	}
	return c.stored.Elements()
}
