package profile

import (
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/keyspace"
)

// Content is the value of a key, or the part of it that a command writes.
type Content struct {
	kind    keyspace.Type
	text    string
	stored  keyspace.Value // a whole hash
	written []string       // or alternating fields and values
	deleted []string       // or fields
}

// Written returns what a command stores under a key. command is lower case, and args start at that key. ok is false for
// commands that neither replace a string nor set or delete fields of a hash. The result refers to args.
func Written(command string, args []string) (content Content, ok bool) {
	if len(args) < 2 {
		return Content{}, false
	}
	switch command {
	case "set", "setnx", "getset", "mset", "msetnx":
		return Content{kind: keyspace.TypeString, text: args[1]}, true
	case "setex", "psetex":
		return Written("set", args[1:])
	case "hset", "hmset", "hsetnx":
		return Content{kind: keyspace.TypeHash, written: args[1:]}, true
	case "hdel":
		return Content{kind: keyspace.TypeHash, deleted: args[1:]}, true
	}
	return Content{}, false
}

// Stored returns the content of a whole value, which may be nil.
func Stored(v keyspace.Value) Content {
	if v == nil {
		return Content{}
	}
	c := Content{kind: v.Type(), stored: v}
	if c.kind == keyspace.TypeString {
		for part := range v.Elements() {
			c.text += part
		}
	}
	return c
}

func (c Content) partial() bool { return c.kind == keyspace.TypeHash && c.stored == nil }

func (c Content) fields() iter.Seq[string] {
	if c.partial() {
		return slices.Values(c.written)
	}
	return c.stored.Elements()
}
