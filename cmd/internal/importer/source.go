package importer

import (
	"context"
	"errors"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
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

// read returns the sessions that live under the names. A value is read only as far as Hydrastore could take it.
func (r *run) read(ctx context.Context, names []string) ([]brought, error) {
	kinds := make([]*goredis.StatusCmd, len(names))
	fields := make([]*goredis.IntCmd, len(names))
	if _, err := r.from.Pipelined(ctx, func(p goredis.Pipeliner) error {
		for i, name := range names {
			kinds[i], fields[i] = p.Type(ctx, name), p.HLen(ctx, name)
		}
		return nil
	}); broken(err) {
		return nil, err
	}
	texts := make([]*goredis.StringCmd, len(names))
	hashes := make([]*goredis.MapStringStringCmd, len(names))
	ends := make([]*goredis.DurationCmd, len(names))
	others, large := 0, 0
	if _, err := r.from.Pipelined(ctx, func(p goredis.Pipeliner) error {
		for i, name := range names {
			switch kinds[i].Val() {
			case "string":
				texts[i] = p.GetRange(ctx, name, 0, tooLarge)
			case "hash":
				if fields[i].Val() > maxFields {
					large++
					continue
				}
				hashes[i] = p.HGetAll(ctx, name)
			case "none": // it has timed out since it was listed
				continue
			default:
				others++
				continue
			}
			ends[i] = p.PTTL(ctx, name) // last: it says whether the value was still there
		}
		return nil
	}); broken(err) {
		return nil, err
	}
	now := time.Now()
	found := make([]brought, 0, len(names))
	for i, name := range names {
		if ends[i] == nil {
			continue
		}
		v := value{kind: text}
		if hashes[i] != nil {
			v.kind, v.fields = hash, hashes[i].Val()
		} else {
			v.text = texts[i].Val()
		}
		left, err := ends[i].Result()
		switch {
		case err != nil:
			return nil, err
		case left == noKey || left >= 0 && left < time.Millisecond:
			continue
		case left > 0:
			v.end = now.Add(left)
		}
		if v.size() > tooLarge {
			large++
			continue
		}
		v.digest = digestOf(&v)
		found = append(found, brought{name: name, value: v})
	}
	r.count(func(s *Summary) { s.OtherKinds += others; s.TooLarge += large })
	return found, nil
}

// noKey is what PTTL returns for a name under which nothing lives; go-redis does not multiply it.
const noKey time.Duration = -2

// broken reports whether a pipeline was not answered. Answers that are errors belong to their commands: a text has no
// number of fields.
func broken(err error) bool {
	var answer goredis.Error
	return err != nil && !errors.As(err, &answer)
}
