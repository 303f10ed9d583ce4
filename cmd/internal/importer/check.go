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
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/survey"
	"github.com/hydrastore/hydrastore/session"
)

// CompatibilityReport describes an existing Redis. It contains no value, user id or session id.
type CompatibilityReport struct {
	Keys, Sampled int               // keys in the given databases, and keys sampled; the counts below cover the sample
	Profile       *profile.Profile  // the given, best-matching or proposed profile; nil = none
	Survey        session.KeySurvey // if it has a proposal, the counts assume those settings
	OtherProfiles []string          // profiles that match other keys

	Sessions, WithUser, Unreadable int
	WithoutTTL                     int // sessions
	TooLarge, OtherTypes           int // keys that an import would omit

	Largest     []SampledKeySize // at most three, descending; one for each SampledKeySize.Group
	MemoryBytes int64            // an estimate of the quota that all keys need

	// Unsupported counts the calls of commands that Hydrastore lacks, by any client since the server started. It is nil if
	// a server does not report its statistics.
	Unsupported    map[string]int64
	OtherDatabases []string // non-empty databases that were not given, as "HOST:PORT/N"
}

// SampledKeySize is the size of one value.
type SampledKeySize struct {
	Group KeyGroup
	Bytes int
}

// KeyGroup describes keys without their names, which may be secrets.
type KeyGroup struct {
	Start     string // see survey.FirstWord
	Type      keyspace.Type
	IsSession bool
}

// surveyBytes bounds the values that the survey of a Redis keeps and decodes.
const surveyBytes = 512 << 20

// CheckCompatibility samples about maxKeys keys of each database. SCAN returns keys in hash table order, so the sample
// is random. It reads them to detect the web framework, again to classify them with its profile, and a third time if
// the survey proposes other settings.
func CheckCompatibility(
	ctx context.Context, from []URL, o profile.Options, maxKeys int,
) (CompatibilityReport, error) {
	s := sampler{clientOptions(from...), maxKeys}
	ranking, err := s.detectFrameworks(ctx, o)
	if err != nil {
		return CompatibilityReport{}, err
	}
	var others []string
	if len(ranking) > 0 {
		o.Framework, others = ranking[0], ranking[1:]
	}
	report, err := s.classify(ctx, o)
	if p := report.Survey.Proposal; p != nil && err == nil {
		missing := report.Survey.MissingUserField
		report, err = s.classify(ctx, profile.Options{
			Framework: p.Framework, Source: p.Profile, UserField: p.UserField, Patterns: p.SessionPatterns,
		})
		report.Survey.Proposal, report.Survey.MissingUserField = p, missing
	}
	report.OtherProfiles, report.Unsupported = others, map[string]int64{}
	for i := 0; i < len(s.sources) && err == nil; i++ {
		err = addServerStats(ctx, &report, s.sources, i)
	}
	report.MemoryBytes = int64(float64(report.MemoryBytes) * float64(report.Keys) / float64(max(report.Sampled, 1)))
	return report, err
}

// sampler reads about maxKeys keys of each source.
type sampler struct {
	sources []*goredis.Options
	maxKeys int
}

// detectFrameworks returns the built-in profiles that keys match, the most frequent first.
func (s sampler) detectFrameworks(ctx context.Context, o profile.Options) ([]string, error) {
	classifier, err := profile.New(o)
	if err != nil {
		return nil, err
	}
	votes := map[string]int{}
	_, err = s.visitKeys(ctx, func(b *keyToImport, v keyspace.Value) {
		if p := classifier.DetectProfile(b.name, profile.ContentFromValue(v)); p != nil {
			votes[p.Name]++
		}
	})
	return slices.SortedFunc(maps.Keys(votes), func(a, b string) int {
		return cmp.Or(votes[b]-votes[a], cmp.Compare(a, b))
	}), err
}

// classify returns the parts of a report that depend on the settings.
func (s sampler) classify(ctx context.Context, o profile.Options) (report CompatibilityReport, err error) {
	classifier, err := profile.New(o)
	if err != nil {
		return report, err
	}
	sample, err := survey.New(ctx, o, surveyBytes)
	if err != nil {
		return report, err
	}
	omitted, err := s.visitKeys(ctx, func(b *keyToImport, v keyspace.Value) {
		report.addSampledKey(classifier, b, v)
		sample.Add(b.name, func() (keyspace.Value, bool) { return v, !b.value.expiry.IsZero() })
	})
	report.Profile, report.Survey = classifier.Profile(), sample.Report()
	if report.WithUser > 0 {
		report.Survey = report.Survey.WithoutAdvice() // the survey decodes fewer values
	}
	report.TooLarge, report.OtherTypes = omitted.TooLarge, omitted.OtherTypes
	report.Sampled += omitted.TooLarge + omitted.OtherTypes
	return report, err
}

func (s sampler) visitKeys(ctx context.Context, visit func(*keyToImport, keyspace.Value)) (Summary, error) {
	var r importRun
	for _, o := range s.sources {
		r.from = newSourceClient(o)
		err := r.sampleDatabase(ctx, s.maxKeys, visit)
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

// plainKeyOverhead is what a node charges per plain key in addition to the name and the value.
// TestAppCheck_ReportsWithoutSecrets compares the estimate with an import.
const plainKeyOverhead = 128

func (r *CompatibilityReport) addSampledKey(c *profile.SessionKeyClassifier, b *keyToImport, v keyspace.Value) {
	_, isSession := c.MatchSessionKey(b.name)
	r.Sampled++
	r.addSize(SampledKeySize{KeyGroup{survey.FirstWord(b.name), v.Type(), isSession}, b.value.size()})
	if !isSession {
		r.MemoryBytes += int64(plainKeyOverhead + len(b.name) + v.Size())
		return
	}
	r.Sessions++
	if b.value.expiry.IsZero() {
		r.WithoutTTL++
	}
	r.MemoryBytes += fsm.SessionKeyBytes(b.name, v)
	switch c.ExtractOwner(profile.ContentFromValue(v)).Kind {
	case profile.User:
		r.WithUser++
	case profile.Unreadable:
		r.Unreadable++
	}
}

func (r *CompatibilityReport) addSize(size SampledKeySize) {
	i := slices.IndexFunc(r.Largest, func(other SampledKeySize) bool { return other.Group == size.Group })
	if i >= 0 {
		r.Largest[i].Bytes = max(r.Largest[i].Bytes, size.Bytes)
	} else {
		r.Largest = append(r.Largest, size)
	}
	slices.SortStableFunc(r.Largest, func(a, b SampledKeySize) int { return b.Bytes - a.Bytes })
	r.Largest = r.Largest[:min(3, len(r.Largest))]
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
