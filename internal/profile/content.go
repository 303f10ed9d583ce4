package profile

import (
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/keyspace"
)

// KeyContent is the value of a key, or the part of it that a command writes.
type KeyContent struct {
	kind    keyspace.Type
	text    string
	stored  keyspace.Value // a whole hash
	written []string       // or alternating fields and values
	deleted []string       // or fields
}

// ContentFromCommand returns what a command stores under a key. command is lower case, and args start at that key. ok
// is false for commands that neither replace a string nor set or delete fields of a hash. The result refers to args.
func ContentFromCommand(command string, args []string) (content KeyContent, ok bool) {
	if len(args) < 2 {
		return KeyContent{}, false
	}
	switch command {
	case "set", "setnx", "getset", "mset", "msetnx":
		return KeyContent{kind: keyspace.TypeString, text: args[1]}, true
	case "setex", "psetex":
		return ContentFromCommand("set", args[1:])
	case "hset", "hmset", "hsetnx":
		return KeyContent{kind: keyspace.TypeHash, written: args[1:]}, true
	case "hdel":
		return KeyContent{kind: keyspace.TypeHash, deleted: args[1:]}, true
	}
	return KeyContent{}, false
}

// ContentFromValue returns the content of a whole value, which may be nil.
func ContentFromValue(v keyspace.Value) KeyContent {
	if v == nil {
		return KeyContent{}
	}
	c := KeyContent{kind: v.Type(), stored: v}
	if c.kind == keyspace.TypeString {
		for part := range v.Elements() {
			c.text += part
		}
	}
	return c
}

func (c KeyContent) isPartial() bool { return c.kind == keyspace.TypeHash && c.stored == nil }

func (c KeyContent) fields() iter.Seq[string] {
	if c.isPartial() {
		return slices.Values(c.written)
	}
	return c.stored.Elements()
}
