package importer

import (
	"context"
	"errors"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// newSourceClient returns a client for the source Redis.
func newSourceClient(o *goredis.Options) *goredis.Client {
	from := *o
	from.DisableIdentity, from.MaintNotificationsConfig = true, disabledMaintenanceNotifications()
	return goredis.NewClient(&from)
}

// disabledMaintenanceNotifications disables maintenance notifications, which only one vendor's servers support.
func disabledMaintenanceNotifications() *maintnotifications.Config {
	return &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
}

// keyToImport is a key being imported.
type keyToImport struct {
	name        string
	value       redisValue
	previous    checkpointEntry // from an earlier run
	hasPrevious bool
	deleted     bool // no longer in Redis
	state       targetKeyState

	rejection  error
	rejections int
}

// readSourceKeys returns the keys that exist and fit into one transaction. It counts the others.
func (r *importRun) readSourceKeys(ctx context.Context, names []string) (found []keyToImport, err error) {
	types, lengths := make([]*goredis.StatusCmd, len(names)), make([]*goredis.Cmd, len(names))
	reads, p := make([]func() (redisValue, error), len(names)), r.from.Pipeline()
	others, large := 0, 0
	for i, name := range names {
		types[i] = p.Type(ctx, name)
	}
	if _, err := p.Exec(ctx); err != nil {
		return nil, err
	}
	for i, name := range names {
		lengths[i] = pipelineReadLength(ctx, p, keyspace.ParseType(types[i].Val()), name)
	}
	if _, err := p.Exec(ctx); isTransportError(err) {
		return nil, err
	}
	for i, name := range names {
		length, _ := lengths[i].Int()
		switch t := keyspace.ParseType(types[i].Val()); {
		case t == keyspace.TypeUnknown:
			others++
		case length > maxValueBytes, t != keyspace.TypeString && length > maxElements, len(name) > maxKeyBytes:
			large++
		default:
			reads[i] = pipelineReadValueAndTTL(ctx, p, max(t, keyspace.TypeString), name)
			continue
		}
		r.protectTargetCopyFromDeletion(name)
	}
	if _, err := p.Exec(ctx); isTransportError(err) {
		return nil, err
	}
	for i, read := range reads {
		if read == nil {
			continue
		}
		switch v, err := read(); {
		case err != nil:
			return nil, err
		case v.kind == keyspace.TypeUnknown:
			others++
			r.protectTargetCopyFromDeletion(names[i])
		case v.size() > maxValueBytes:
			large++
			r.protectTargetCopyFromDeletion(names[i])
		case v.kind != keyspace.TypeNone:
			found = append(found, keyToImport{name: names[i], value: v})
		}
	}
	r.updateSummary(func(s *Summary) { s.OtherTypes += others; s.TooLarge += large })
	return found, nil
}

// protectTargetCopyFromDeletion marks a skipped key as still present in Redis, so that the import does not delete its
// copy in Hydrastore.
func (r *importRun) protectTargetCopyFromDeletion(name string) {
	if r.checkpoint != nil {
		r.checkpoint.findAndMarkPresentInSource(name)
	}
}

// isTransportError reports whether err means that a pipeline got no response, as opposed to an error reply to one of
// its commands.
func isTransportError(err error) bool {
	var reply goredis.Error
	return err != nil && !errors.As(err, &reply)
}
