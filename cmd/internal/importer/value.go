package importer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/keyspace"
)

// keyValue is the content of a key on either side.
type keyValue struct {
	kind     keyspace.Type
	elements []string  // as in keyspace.Value, but hashes and sets are sorted
	expiry   time.Time // the zero time = no expiry
	digest   uint64    // of kind and elements
}

// otherType stands for a type that Hydrastore lacks, or one that was not expected.
const otherType = keyspace.TypeSortedSet + 1

func parseType(name string) (t keyspace.Type) {
	for t < otherType && t.String() != name {
		t++
	}
	return t
}

func (v *keyValue) size() (bytes int) {
	for _, e := range v.elements {
		bytes += len(e)
	}
	return bytes
}

func digestOf(v *keyValue) uint64 {
	h := sha256.New()
	h.Write([]byte{byte(v.kind)})
	for _, e := range v.elements {
		h.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(e))), e...))
	}
	return binary.BigEndian.Uint64(h.Sum(nil))
}

// queueLengthRead queues the command for the bytes of a string or the elements of a collection.
func queueLengthRead(ctx context.Context, p goredis.Pipeliner, t keyspace.Type, name string) *goredis.Cmd {
	return p.Do(ctx, [...]string{"exists", "strlen", "hlen", "llen", "scard", "zcard", "exists"}[t], name)
}

// queueRead queues the commands that read a key of a type. The result may be called after the pipeline has run.
func queueRead(ctx context.Context, p goredis.Pipeliner, t keyspace.Type, name string) func() (keyValue, error) {
	content := queueContentRead(ctx, p, t, name)
	ttl := p.PTTL(ctx, name) // last: it shows whether the key still existed
	return func() (keyValue, error) {
		const noKey time.Duration = -2 // go-redis does not scale it
		left, err := ttl.Result()
		v := keyValue{kind: t, elements: elementsOf(t, content)}
		switch {
		case err != nil || left == noKey:
			return keyValue{}, err
		case hasErrorCode(content.Err(), "WRONGTYPE", "TOOLARGE"):
			v.kind = otherType
		case errors.Is(content.Err(), goredis.Nil):
			return keyValue{}, nil
		case content.Err() != nil || len(v.elements) == 0:
			return keyValue{}, content.Err()
		}
		if v.digest = digestOf(&v); left >= 0 {
			v.expiry = time.Now().Add(left)
		}
		return v, nil
	}
}

func queueContentRead(ctx context.Context, p goredis.Pipeliner, t keyspace.Type, name string) goredis.Cmder {
	switch t {
	case keyspace.TypeHash:
		return p.HGetAll(ctx, name)
	case keyspace.TypeList:
		return p.LRange(ctx, name, 0, -1)
	case keyspace.TypeSet:
		return p.SMembers(ctx, name)
	case keyspace.TypeSortedSet:
		return p.ZRangeWithScores(ctx, name, 0, -1)
	}
	return p.Get(ctx, name)
}

func elementsOf(t keyspace.Type, content goredis.Cmder) (elements []string) {
	switch c := content.(type) {
	case *goredis.StringCmd:
		return []string{c.Val()}
	case *goredis.StringSliceCmd:
		if elements = c.Val(); t == keyspace.TypeSet {
			slices.Sort(elements)
		}
	case *goredis.MapStringStringCmd:
		for _, field := range slices.Sorted(maps.Keys(c.Val())) {
			elements = append(elements, field, c.Val()[field])
		}
	case *goredis.ZSliceCmd:
		for _, z := range c.Val() {
			member, _ := z.Member.(string)
			elements = append(elements, member, keyspace.FormatFloat(z.Score))
		}
	}
	return elements
}

// writeCommand returns the command that stores the value under a missing key.
func (v *keyValue) writeCommand(name string) []any {
	command := []any{[...]string{"", "set", "hset", "rpush", "sadd", "zadd"}[v.kind], name}
	for i := range v.elements {
		if v.kind == keyspace.TypeSortedSet {
			i ^= 1 // ZADD takes the score first
		}
		command = append(command, v.elements[i])
	}
	return command
}
