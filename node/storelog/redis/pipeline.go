package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// runPipeline calls add to queue commands and sends them over one connection. If it returns nil, each command has its
// own reply or error, and Config.WaitReplicas replicas have all data that the pipeline read or wrote.
func (s *Store) runPipeline(ctx context.Context, add func(goredis.Pipeliner)) error {
	pipe := s.client.Pipeline()
	cluster, isCluster := s.client.(*goredis.ClusterClient)
	if isCluster && s.config.WaitReplicas > 0 { // WAIT covers only its own connection's writes
		master, err := cluster.MasterForKey(ctx, s.recordNameSetKey())
		if err != nil {
			return &dialError{err}
		}
		pipe = master.Pipeline()
	}
	add(pipe)
	replicated := s.queueWaitCommand(ctx, pipe)
	err := execPipeline(ctx, pipe)
	if err == nil {
		err = replicated()
	}
	if isCluster && err != nil {
		refreshClusterSlots(ctx, cluster, err)
	}
	return err
}

// queueWaitCommand appends WAIT, which blocks until the replicas have all data that the pipeline read or wrote. It
// first writes a dummy key, because WAIT covers only the connection's own writes. Call the returned function after the
// pipeline has run.
func (s *Store) queueWaitCommand(ctx context.Context, pipe goredis.Pipeliner) func() error {
	want := int64(s.config.WaitReplicas)
	if want == 0 {
		return func() error { return nil }
	}
	written := pipe.Eval(ctx, waitScript, []string{s.recordNameSetKey() + "wait"}, waitKeyTTL.Milliseconds())
	waited := pipe.Do(ctx, "wait", want, s.config.Timeout.Milliseconds())
	return func() error {
		if err := written.Err(); err != nil {
			return err
		}
		have, err := waited.Int64()
		if err == nil && have < want {
			return &replicaLagError{have: have, want: want}
		}
		return err
	}
}

// waitKeyTTL is the TTL of the dummy key that is written before each WAIT. Each write resets it.
const waitKeyTTL = 7 * 24 * time.Hour

// execPipeline runs a pipeline. If it returns nil, each command has its own reply or error; without a connection they
// have neither.
func execPipeline(ctx context.Context, pipe goredis.Pipeliner) error {
	if _, err := pipe.Exec(ctx); err != nil && !errors.Is(err, goredis.Nil) {
		return err
	}
	return nil
}

// refreshClusterSlots reloads the cluster's slot map, synchronously after a MOVED reply.
func refreshClusterSlots(ctx context.Context, cluster *goredis.ClusterClient, cause error) {
	if goredis.HasErrorPrefix(cause, "MOVED") {
		// it reloads the slots first
		_ = cluster.ForEachMaster(ctx, func(context.Context, *goredis.Client) error { return nil })
		return
	}
	cluster.ReloadState(ctx)
}

// replicaLagError means that too few replicas have the data that was written or read, so a failover might undo it.
type replicaLagError struct{ have, want int64 }

func (e *replicaLagError) Error() string { return fmt.Sprintf("%d of %d replicas", e.have, e.want) }

// replicationWaitError means that a script has run, but its result is not known to be replicated.
type replicationWaitError struct {
	cause   error
	changed bool // the script changed data, in this or an earlier attempt
}

func (e *replicationWaitError) Error() string { return "wait for replicas: " + e.cause.Error() }

func (e *replicationWaitError) Unwrap() error { return e.cause }
