package importer

import (
	"context"
	"errors"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/hydrastore/hydrastore/keyspace"
)

// newSource makes a client of the old Redis.
func newSource(o *goredis.Options) *goredis.Client {
	from := *o
	from.DisableIdentity, from.MaintNotificationsConfig = true, quiet()
	return goredis.NewClient(&from)
}

// quiet keeps the client from asking for notices that only one vendor's servers have.
func quiet() *maintnotifications.Config {
	return &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
}

// brought is a session on its way.
type brought struct {
	name  string
	value value
	note  note // of an earlier run
	known bool // there is one
	gone  bool // Redis does not have it any more
	fate  fate

	refusal  error
	refusals int
}

// read returns the keys that exist and fit into one transaction. It counts the others.
func (r *run) read(ctx context.Context, names []string) (found []brought, err error) {
	types, lengths := make([]*goredis.StatusCmd, len(names)), make([]*goredis.Cmd, len(names))
	reads, p := make([]func() (value, error), len(names)), r.from.Pipeline()
	others, large := 0, 0
	for i, name := range names {
		types[i] = p.Type(ctx, name)
	}
	if _, err := p.Exec(ctx); err != nil {
		return nil, err
	}
	for i, name := range names {
		lengths[i] = queueLength(ctx, p, parseType(types[i].Val()), name)
	}
	if _, err := p.Exec(ctx); broken(err) {
		return nil, err
	}
	for i, name := range names {
		length, _ := lengths[i].Int()
		switch t := parseType(types[i].Val()); {
		case t == otherType:
			others++
		case length > tooLarge || t != keyspace.TypeString && length > maxElements || len(name) > longestName:
			large++
		default:
			reads[i] = queueRead(ctx, p, max(t, keyspace.TypeString), name)
			continue
		}
		r.keep(name)
	}
	if _, err := p.Exec(ctx); broken(err) {
		return nil, err
	}
	for i, read := range reads {
		if read == nil {
			continue
		}
		switch v, err := read(); {
		case err != nil:
			return nil, err
		case v.kind == otherType:
			others++
		case v.size() > tooLarge:
			large++
			r.keep(names[i])
		case v.kind != keyspace.TypeNone:
			found = append(found, brought{name: names[i], value: v})
		}
	}
	r.count(func(s *Summary) { s.OtherKinds += others; s.TooLarge += large })
	return found, nil
}

// keep prevents the copy of an omitted key from being deleted as if Redis had lost it.
func (r *run) keep(name string) {
	if r.notes != nil {
		r.notes.find(name)
	}
}

// broken reports whether a pipeline was not answered. Answers that are errors belong to their commands.
func broken(err error) bool {
	var answer goredis.Error
	return err != nil && !errors.As(err, &answer)
}
