package importer

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Hydrastore limits the work of a transaction, so a large set or sorted set is built under a temporary name and then
// renamed. A hash is not, because it may be a session, whose user Hydrastore finds only in a write under its own name.
const (
	elementsPerStep = 2000 // even, because those of a sorted set are pairs
	stagingTTL      = 10 * time.Minute
)

// stage stores v under a temporary name, which it returns, if v is too large for one command. Otherwise it returns "".
func (v *redisValue) stage(ctx context.Context, tx *goredis.Tx) (name string, err error) {
	if (v.kind != keyspace.TypeSet && v.kind != keyspace.TypeSortedSet) || len(v.elements) <= elementsPerStep {
		return "", nil
	}
	name = "hydrastore.import." + rand.Text() + ".tmp" // no session id contains a dot
	for elements := range slices.Chunk(v.elements, elementsPerStep) {
		part := redisValue{kind: v.kind, elements: elements}
		_, err := tx.Pipelined(ctx, func(p goredis.Pipeliner) error {
			p.Do(ctx, part.createKeyCommand(name)...)
			p.Expire(ctx, name, stagingTTL)
			return nil
		})
		if err != nil {
			return name, err
		}
	}
	return name, nil
}

// pipelineStore adds the commands that store v under name, which must not exist yet. staged is the result of stage.
func (v *redisValue) pipelineStore(ctx context.Context, p goredis.Pipeliner, name, staged string) []goredis.Cmder {
	if staged == "" {
		return []goredis.Cmder{p.Do(ctx, v.createKeyCommand(name)...)}
	}
	return []goredis.Cmder{p.Rename(ctx, staged, name), p.Persist(ctx, name)}
}
