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

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// redisValue is the content of a key, in the source Redis or in Hydrastore.
type redisValue struct {
	kind     keyspace.Type
	elements []string     // as in keyspace.Value, but hashes and sets are sorted
	expiry   time.Time    // the zero time = no expiry
	digest   uint64       // of kind and elements
	stream   *streamValue // the decoded elements, if kind is keyspace.TypeStream
}

// typeCommands are the Redis commands that copy a value of one type.
type typeCommands struct {
	length string // replies with a string's bytes, or a collection's members
	create string // takes the key and the elements; a stream needs several commands
	read   func(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder
}

// commandsByType has an entry for each of keyspace.Types. elementsOf converts the reply of read.
var commandsByType = map[keyspace.Type]typeCommands{
	keyspace.TypeString: {"strlen", "set", func(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder {
		return p.Get(ctx, name)
	}},
	keyspace.TypeHash: {"hlen", "hset", func(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder {
		return p.HGetAll(ctx, name)
	}},
	keyspace.TypeList: {"llen", "rpush", func(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder {
		return p.LRange(ctx, name, 0, -1)
	}},
	keyspace.TypeSet: {"scard", "sadd", func(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder {
		return p.SMembers(ctx, name)
	}},
	keyspace.TypeSortedSet: {"zcard", "zadd", func(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder {
		return p.ZRangeWithScores(ctx, name, 0, -1)
	}},
	keyspace.TypeStream: {"xlen", "xadd", pipelineReadStream},
}

func (v *redisValue) size() (bytes int) {
	for _, e := range v.elements {
		bytes += len(e)
	}
	return bytes
}

func digestOf(v *redisValue) uint64 {
	h := sha256.New()
	h.Write([]byte{byte(v.kind)})
	for _, e := range v.elements {
		h.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(e))), e...))
	}
	return binary.BigEndian.Uint64(h.Sum(nil))
}

// pipelineReadLength adds to the pipeline the command that returns a string's length in bytes or a collection's element
// count.
func pipelineReadLength(ctx context.Context, p goredis.Pipeliner, t keyspace.Type, name string) *goredis.Cmd {
	if !t.Valid() {
		return p.Do(ctx, "exists", name)
	}
	return p.Do(ctx, commandsByType[t].length, name)
}

// pipelineReadValueAndTTL adds to the pipeline the commands that read the key name of type t. Call the returned
// function after the pipeline has run to get the value.
func pipelineReadValueAndTTL(
	ctx context.Context, p goredis.Pipeliner, t keyspace.Type, name string,
) func() (redisValue, error) {
	content := pipelineReadContent(ctx, p, t, name)
	ttl := p.PTTL(ctx, name) // queued last, so that it shows whether the key still existed after the read
	return func() (redisValue, error) {
		const noKey time.Duration = -2 // go-redis does not scale it
		left, err := ttl.Result()
		v := redisValue{kind: t, elements: elementsOf(t, content)}
		switch {
		case err != nil || left == noKey:
			return redisValue{}, err
		case t == keyspace.TypeStream && hasErrorCode(content.Err(), "ERR"): // such as Redis 5
			v.kind = keyspace.TypeUnknown
		case t == keyspace.TypeStream && content.Err() == nil:
			v.setStream(content.(*goredis.Cmd).Val())
		case hasErrorCode(content.Err(), "WRONGTYPE", "TOOLARGE"):
			v.kind = keyspace.TypeUnknown
		case errors.Is(content.Err(), goredis.Nil):
			return redisValue{}, nil
		case content.Err() != nil || len(v.elements) == 0:
			return redisValue{}, content.Err()
		}
		v.digest = digestOf(&v)
		if left >= 0 {
			v.expiry = time.Now().Add(left)
		}
		return v, nil
	}
}

// setStream sets the content from the reply of pipelineReadStream.
func (v *redisValue) setStream(reply any) {
	stream, ok := parseStream(reply)
	if !ok {
		v.kind = keyspace.TypeUnknown
		return
	}
	v.stream, v.elements = stream, stream.elements()
}

// pipelineReadContent reads a key of no known type as a string, which shows whether it exists.
func pipelineReadContent(ctx context.Context, p goredis.Pipeliner, t keyspace.Type, name string) goredis.Cmder {
	if !t.Valid() {
		t = keyspace.TypeString
	}
	return commandsByType[t].read(ctx, p, name)
}

func elementsOf(t keyspace.Type, content goredis.Cmder) (elements []string) {
	switch c := content.(type) {
	case *goredis.StringCmd:
		return []string{c.Val()}
	case *goredis.StringSliceCmd:
		elements = c.Val()
		if t == keyspace.TypeSet {
			slices.Sort(elements)
		}
	case *goredis.MapStringStringCmd:
		for _, field := range slices.Sorted(maps.Keys(c.Val())) {
			elements = append(elements, field, c.Val()[field])
		}
	case *goredis.ZSliceCmd:
		for _, z := range c.Val() {
			member, _ := z.Member.(string)
			if z.Score == 0 {
				z.Score = 0 // Hydrastore stores no negative zero, and the digests must agree
			}
			elements = append(elements, member, keyspace.ScoreElement(z.Score))
		}
	}
	return elements
}

// createCommands returns the Redis commands that store v under the key name, which must not exist yet.
func (v *redisValue) createCommands(name string) [][]any {
	if v.kind == keyspace.TypeStream {
		return v.stream.createCommands(name)
	}
	return [][]any{v.addElementsCommand(name)}
}

// addElementsCommand returns the Redis command that adds v, which is not a stream, to the key name.
func (v *redisValue) addElementsCommand(name string) []any {
	command := []any{commandsByType[v.kind].create, name}
	if v.kind == keyspace.TypeSortedSet {
		for pair := range slices.Chunk(v.elements, 2) {
			score, _ := keyspace.ParseScoreElement(pair[1]) // Redis stores no NaN
			command = append(command, keyspace.FormatFloat(score), pair[0])
		}
		return command
	}
	for _, element := range v.elements {
		command = append(command, element)
	}
	return command
}
