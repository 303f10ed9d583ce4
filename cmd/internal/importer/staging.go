package importer

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Hydrastore limits the work of a transaction, so a large set, sorted set or stream is built under a temporary name and
// then renamed. A hash is not, because it may be a session, whose user Hydrastore finds only in a write under its own
// name.
const (
	elementsPerStep = 2000 // even, because those of a sorted set are pairs
	entriesPerStep  = 200  // of a stream; each is a command
	stagingTTL      = 10 * time.Minute
)

// stagingSteps returns the commands that build v under a name in steps, or nil if v needs no staging.
func (v *redisValue) stagingSteps(name string) (steps [][][]any) {
	isSet := v.kind == keyspace.TypeSet || v.kind == keyspace.TypeSortedSet
	switch {
	case v.kind == keyspace.TypeStream && len(v.elements) > entriesPerStep:
		return slices.Collect(slices.Chunk(v.createCommands(name), entriesPerStep))
	case isSet && len(v.elements) > elementsPerStep:
		for elements := range slices.Chunk(v.elements, elementsPerStep) {
			part := redisValue{kind: v.kind, elements: elements}
			steps = append(steps, part.createCommands(name))
		}
	}
	return steps
}

// stage stores v under a temporary name and returns it. It returns "" if one transaction can store v.
func (v *redisValue) stage(ctx context.Context, tx *goredis.Tx) (name string, err error) {
	name = "hydrastore.import." + rand.Text() + ".tmp" // no session id contains a dot
	steps := v.stagingSteps(name)
	if steps == nil {
		return "", nil
	}
	for _, commands := range steps {
		_, err := tx.Pipelined(ctx, func(p goredis.Pipeliner) error {
			pipelineCommands(ctx, p, commands)
			p.Expire(ctx, name, stagingTTL)
			return nil
		})
		if err != nil {
			return name, err
		}
	}
	return name, nil
}

func pipelineCommands(ctx context.Context, p goredis.Pipeliner, commands [][]any) (added []goredis.Cmder) {
	for _, command := range commands {
		added = append(added, p.Do(ctx, command...))
	}
	return added
}

// pipelineStore adds the commands that store v under name, which must not exist yet. staged is the result of stage.
func (v *redisValue) pipelineStore(ctx context.Context, p goredis.Pipeliner, name, staged string) []goredis.Cmder {
	if staged == "" {
		return pipelineCommands(ctx, p, v.createCommands(name))
	}
	return []goredis.Cmder{p.Rename(ctx, staged, name), p.Persist(ctx, name)}
}
