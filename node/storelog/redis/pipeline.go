package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// ask sends the commands that add puts into a pipeline, over one connection. nil: each command has an answer or an
// error of its own. With Config.WaitReplicas so many replicas have what the commands did or saw by then.
func (s *Store) ask(ctx context.Context, add func(goredis.Pipeliner)) error {
	pipe := s.client.Pipeline()
	cluster, isCluster := s.client.(*goredis.ClusterClient)
	if isCluster && s.config.WaitReplicas > 0 { // WAIT is about what its own connection has written
		master, err := cluster.MasterForKey(ctx, s.index())
		if err != nil {
			return &dialError{err}
		}
		pipe = master.Pipeline()
	}
	add(pipe)
	replicated := s.wait(ctx, pipe)
	err := exec(ctx, pipe)
	if err == nil {
		err = replicated()
	}
	if isCluster && err != nil {
		lookForMasters(ctx, cluster, err)
	}
	return err
}

// wait adds to a pipeline that the replicas have what the commands before it did or saw. A key of its own is written
// first, for WAIT is about what the connection itself has written. Call what it returns when the pipeline has run.
func (s *Store) wait(ctx context.Context, pipe goredis.Pipeliner) func() error {
	want := int64(s.config.WaitReplicas)
	if want == 0 {
		return func() error { return nil }
	}
	written := pipe.Eval(ctx, waitScript, []string{s.index() + "wait"}, waitKeyLife.Milliseconds())
	waited := pipe.Do(ctx, "wait", want, s.config.Timeout.Milliseconds())
	return func() error {
		if err := written.Err(); err != nil {
			return err
		}
		have, err := waited.Int64()
		if err == nil && have < want {
			return &lagError{have: have, want: want}
		}
		return err
	}
}

// waitKeyLife is how long the wait key stays where nobody uses it. It is written anew with each use.
const waitKeyLife = 7 * 24 * time.Hour

// exec runs a pipeline. nil: each command has an answer or an error of its own; without a connection they would have
// neither.
func exec(ctx context.Context, pipe goredis.Pipeliner) error {
	if _, err := pipe.Exec(ctx); err != nil && !errors.Is(err, goredis.Nil) {
		return err
	}
	return nil
}

// lookForMasters finds out who has which slots now: at once when a member has said that it is another one.
func lookForMasters(ctx context.Context, cluster *goredis.ClusterClient, why error) {
	if goredis.HasErrorPrefix(why, "MOVED") {
		_ = cluster.ForEachMaster(ctx, func(context.Context, *goredis.Client) error { return nil }) // it asks first
		return
	}
	cluster.ReloadState(ctx)
}

// lagError says that too few replicas have what was done or seen: a failover might undo it.
type lagError struct{ have, want int64 }

func (e *lagError) Error() string { return fmt.Sprintf("%d of %d replicas", e.have, e.want) }

// waitError is of a script that Redis has answered, and whose effect or finding is not known to be on the replicas.
type waitError struct {
	cause error
	did   bool // the script has changed something, now or earlier
}

func (e *waitError) Error() string { return "wait for replicas: " + e.cause.Error() }

func (e *waitError) Unwrap() error { return e.cause }
