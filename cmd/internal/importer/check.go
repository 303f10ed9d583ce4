package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
)

// CompatibilityReport describes an existing Redis. It contains no value, user id or key name.
type CompatibilityReport struct {
	Keys, Sampled int              // keys in the given databases, and keys sampled; the counts below cover the sample
	Profile       *profile.Profile // the given or best-matching profile; nil = none
	OtherProfiles []string         // profiles that match other keys

	Sessions, WithUser, Unreadable int
	WithoutTTL                     int // sessions
	TooLarge, OtherTypes           int // keys that an import would omit

	Largest     []SampledKeySize // at most three, descending
	MemoryBytes int64            // an estimate of the quota that all keys need

	// Unsupported counts the calls of commands that Hydrastore lacks, by any client since the server started. It is nil if
	// a server does not report its statistics.
	Unsupported    map[string]int64
	OtherDatabases []string // non-empty databases that were not given, as "HOST:PORT/N"
}

// SampledKeySize is the size of one value.
type SampledKeySize struct {
	Type      keyspace.Type
	IsSession bool
	Bytes     int
}

// CheckCompatibility samples about maxKeys keys of each database and reads them twice: first to detect the web
// framework, then to classify them with its profile. SCAN returns keys in hash table order, so the sample is random.
func CheckCompatibility(
	ctx context.Context, from []URL, o profile.Options, maxKeys int,
) (CompatibilityReport, error) {
	sources := clientOptions(from...)
	report, votes := CompatibilityReport{Unsupported: map[string]int64{}}, map[string]int{}
	classifier, err := profile.New(o)
	if err != nil {
		return report, err
	}
	if _, err := sampleKeys(ctx, sources, maxKeys, func(b *keyToImport, v keyspace.Value) {
		if p := classifier.DetectProfile(b.name, profile.ContentFromValue(v)); p != nil {
			votes[p.Name]++
		}
	}); err != nil {
		return report, err
	}
	if ranking := slices.SortedFunc(maps.Keys(votes), func(a, b string) int {
		return cmp.Or(votes[b]-votes[a], cmp.Compare(a, b))
	}); len(ranking) > 0 {
		o.Framework, report.OtherProfiles = ranking[0], ranking[1:]
	}
	if classifier, err = profile.New(o); err != nil {
		return report, err
	}
	omitted, err := sampleKeys(ctx, sources, maxKeys,
		func(b *keyToImport, v keyspace.Value) { report.addSampledKey(classifier, b, v) })
	report.Profile = classifier.Profile()
	report.TooLarge = omitted.TooLarge
	report.OtherTypes = omitted.OtherTypes
	report.Sampled += omitted.TooLarge + omitted.OtherTypes
	for i := 0; i < len(sources) && err == nil; i++ {
		err = addServerStats(ctx, &report, sources, i)
	}
	report.MemoryBytes = int64(float64(report.MemoryBytes) * float64(report.Keys) / float64(max(report.Sampled, 1)))
	return report, err
}

func sampleKeys(
	ctx context.Context, from []*goredis.Options, maxKeys int, visit func(*keyToImport, keyspace.Value),
) (Summary, error) {
	var r importRun
	for _, o := range from {
		r.from = newSourceClient(o)
		err := r.sampleDatabase(ctx, maxKeys, visit)
		r.from.Close()
		if err != nil {
			return r.summary, fmt.Errorf("read Redis at %s: %w", o.Addr, err)
		}
	}
	return r.summary, nil
}

func (r *importRun) sampleDatabase(ctx context.Context, maxKeys int, visit func(*keyToImport, keyspace.Value)) error {
	for cursor, more := uint64(0), true; more; more = cursor != 0 && maxKeys > 0 {
		names, next, err := r.from.Scan(ctx, cursor, "", int64(min(maxKeys, batchSize))).Result()
		if err != nil {
			return err
		}
		found, err := r.readSourceKeys(ctx, names)
		if err != nil {
			return err
		}
		for i, b := range found {
			v, err := keyspace.AppendElements(nil, b.value.kind, b.value.elements)
			if err != nil {
				return err
			}
			visit(&found[i], v)
		}
		cursor, maxKeys = next, maxKeys-len(names)
	}
	return nil
}

// Bytes that a node charges per key in addition to the value. TestAppCheck_ReportsWithoutSecrets compares the estimate
// with an import.
const (
	plainKeyOverhead = 128
	sessionOverhead  = 512
)

func (r *CompatibilityReport) addSampledKey(c *profile.SessionKeyClassifier, b *keyToImport, v keyspace.Value) {
	_, isSession := c.MatchSessionKey(b.name)
	r.Sampled++
	r.Largest = append(r.Largest, SampledKeySize{v.Type(), isSession, b.value.size()})
	slices.SortStableFunc(r.Largest, func(a, b SampledKeySize) int { return b.Bytes - a.Bytes })
	r.Largest = r.Largest[:min(3, len(r.Largest))]
	if !isSession {
		r.MemoryBytes += int64(plainKeyOverhead + len(b.name) + v.Size())
		return
	}
	r.Sessions++
	if b.value.expiry.IsZero() {
		r.WithoutTTL++
	}
	r.MemoryBytes += int64(sessionOverhead + b.value.size()*17/16) // size classes waste up to an eighth
	switch c.ExtractOwner(profile.ContentFromValue(v)).Kind {
	case profile.User:
		r.WithUser++
	case profile.Unreadable:
		r.Unreadable++
	}
}

// addServerStats adds the key count of database from[i] to the report. It also adds the statistics of that database's
// server, unless an earlier database is on the same server.
func addServerStats(ctx context.Context, r *CompatibilityReport, sources []*goredis.Options, sourceIndex int) error {
	client, address := newSourceClient(sources[sourceIndex]), sources[sourceIndex].Addr
	defer client.Close()
	keys, err := client.DBSize(ctx).Result()
	r.Keys += int(keys)
	if err != nil || slices.ContainsFunc(sources[:sourceIndex],
		func(o *goredis.Options) bool { return o.Addr == address }) {
		return err
	}
	info := client.InfoMap(ctx, "all").Val() // hosted services may forbid it
	if info["Commandstats"] == nil {
		r.Unsupported = nil
	}
	for field, stats := range info["Commandstats"] {
		var calls int64
		name := strings.TrimPrefix(field, "cmdstat_")
		if _, err := fmt.Sscanf(stats, "calls=%d", &calls); err == nil && r.Unsupported != nil &&
			redis.IsUnsupportedCommand(name) {
			r.Unsupported[strings.ToUpper(strings.ReplaceAll(name, "|", " "))] += calls
		}
	}
	for _, field := range slices.Sorted(maps.Keys(info["Keyspace"])) {
		db, _ := strconv.Atoi(strings.TrimPrefix(field, "db"))
		if !slices.ContainsFunc(sources, func(o *goredis.Options) bool { return o.Addr == address && o.DB == db }) {
			r.OtherDatabases = append(r.OtherDatabases, fmt.Sprintf("%s/%d", address, db))
		}
	}
	return nil
}
