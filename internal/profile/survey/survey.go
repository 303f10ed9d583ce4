// Package survey infers a framework profile from a sample of Redis keys. It groups the keys by the shape of their
// names, tries the decoders on their values, and proposes the settings under which the users are recognised.
//
// A report contains no value and no session id: of the names of keys and fields it shows only words. The package does
// no I/O. docs/profiles.md describes the rules for operators.
package survey

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
	"github.com/hydrastore/hydrastore/session"
)

// Limits of a survey.
const (
	// MaxValueBytes is the size of the largest value that is decoded.
	MaxValueBytes = 256 << 10
	// valueBudget bounds the decoding of one value to a few milliseconds.
	valueBudget = 2 << 20
	// pathByteCost is charged for each byte of a field's path, which regular expressions examine.
	pathByteCost = 16
	// maxReadsPerShape finds the user even if only one session in a hundred has one.
	maxReadsPerShape = 500
	// maxReadsWithoutID suffices to show the format of keys that are no sessions.
	maxReadsWithoutID = 3
	maxShapes         = 1000
	maxFindings       = 16 // of one shape
	maxEncodings      = 4  // of one shape
	maxReportedShapes = 10
	maxReportedFields = 3
	maxListedFields   = 20
	maxListedDepth    = 3 // deeper names are more often data
)

// Survey collects a sample of keys. It is not safe for concurrent use.
type Survey struct {
	ctx       context.Context
	options   profile.Options
	current   *profile.SessionKeyClassifier
	detector  *profile.SessionKeyClassifier            // detects a framework by the value alone
	builtin   map[string]*profile.SessionKeyClassifier // by framework, as far as detected
	remaining int                                      // bytes that may still be decoded
	userField payload.Path                             // of the options, if hasUserField

	shapes       map[shapeKey]*shape
	keys         int
	recognised   bool // the current options find a user
	sawUserField bool // a value has the field that the options name
}

// shapeKey identifies the keys with an id by their frame, and the others by their first word.
type shapeKey struct {
	frame
	glob string // "" for keys with an id
}

// shape is a group of keys with similar names.
type shape struct {
	shapeKey
	ids                   idStats
	firstName             string
	keys, sessions, reads int
	withoutTTL            int                // of those that were read
	formats               map[format]int     // how many values have each
	examples              map[format]example // one for each format with an encoding
	findings              map[string]*finding
	fields                []string // the paths of the first fields that its values have
}

// format is the type of a value and, for a string, its chain of decoders.
type format struct {
	kind     keyspace.Type
	encoding string
}

type example struct {
	name  string
	value keyspace.Value
}

// finding is a place in which the values of a shape seem to hold the user.
type finding struct {
	framework   string // a built-in profile that finds the user by itself; then there is no path
	path        string
	nested      map[string][]string
	format      format
	rank, count int
	example     example
	user        string   // in the example
	neighbours  []string // the paths of all findings in the example
}

// New returns an empty survey of an application with the given settings. All decoding together is charged at most
// budgetBytes (see payload.Budget), and ends when ctx is done. Errors: those of profile.New.
func New(ctx context.Context, current profile.Options, budgetBytes int) (*Survey, error) {
	classifier, err := profile.New(current)
	if err != nil {
		return nil, err
	}
	detector, err := profile.New(profile.Options{Patterns: []string{anyName}})
	if err != nil {
		return nil, err
	}
	s := &Survey{
		ctx: ctx, options: current, current: classifier, detector: detector, remaining: budgetBytes,
		builtin: map[string]*profile.SessionKeyClassifier{}, shapes: map[shapeKey]*shape{},
	}
	if s.hasUserField() {
		s.userField, err = payload.ParsePath(current.UserField)
	}
	return s, err
}

func (s *Survey) hasUserField() bool {
	return s.options.UserField != "" && s.options.UserField != profile.None
}

const anyName = "{id:any}"

// Exhausted reports whether the budget or the time is used up, so that further keys would not be examined.
func (s *Survey) Exhausted() bool { return s.remaining <= 0 || s.ctx.Err() != nil }

// Add counts a key. It calls read unless it has seen enough values of the key's shape. read returns a nil value for a
// key that no longer exists.
func (s *Survey) Add(name string, read func() (value keyspace.Value, hasTTL bool)) {
	h, id := s.shapeOf(name, "")
	if s.wantsValue(h) {
		value, hasTTL := read()
		if value == nil {
			return
		}
		f, fields, findings := s.examine(example{name, value}, id)
		if len(findings) > 0 {
			h, id = s.shapeOf(name, findings[0].user)
		}
		h.addValue(example{name, value}, f, hasTTL, findings)
		h.addFields(fields)
	}
	s.shapes[h.shapeKey] = h
	s.keys++
	h.keys++
	h.ids = h.ids.plus(statsOf(id))
	if _, isSession := s.current.MatchSessionKey(name); isSession {
		h.sessions++
	}
}

// shapeOf returns the shape of a name, which may not be stored yet, and the id in the name.
func (s *Survey) shapeOf(name, user string) (*shape, string) {
	f, id, hasID := splitName(name, user)
	keys := []shapeKey{{frame: f}, {glob: FirstWord(name)}}
	if !hasID {
		keys = keys[1:]
	}
	key := shapeKey{glob: "*"}
	hasRoom := func(k shapeKey) bool { return len(s.shapes) < maxShapes || s.shapes[k] != nil }
	if i := slices.IndexFunc(keys, hasRoom); i >= 0 {
		key = keys[i]
	}
	if h := s.shapes[key]; h != nil {
		return h, id
	}
	return &shape{
		shapeKey: key, firstName: name,
		formats: map[format]int{}, examples: map[format]example{}, findings: map[string]*finding{},
	}, id
}

func (s *Survey) wantsValue(h *shape) bool {
	if h.glob != "" {
		return h.reads < maxReadsWithoutID && !s.Exhausted()
	}
	return h.reads < maxReadsPerShape && !s.Exhausted()
}

// examine returns the format of a value, its fields, and the places that may hold its user, the most likely first. id
// is the id in the key's name; for "" only the format is returned.
func (s *Survey) examine(e example, id string) (format, []payload.Field, []*finding) {
	f := format{kind: e.value.Type()}
	s.remaining -= e.value.Size()
	if e.value.Size() > MaxValueBytes {
		return f, nil, nil
	}
	budget := payload.NewBudget(s.ctx, valueBudget)
	defer func() { s.remaining -= valueBudget - budget.Remaining() }()
	var layout payload.Layout
	switch f.kind {
	case keyspace.TypeString:
		layout = payload.ExploreString(strings.Join(slices.Collect(e.value.Elements()), ""), budget)
	case keyspace.TypeHash:
		layout = payload.ExploreHash(e.value.Elements(), budget)
	default:
		return f, nil, nil
	}
	f.encoding = layout.Encoding
	content := profile.ContentFromValue(e.value).WithBudget(budget)
	if _, isSession := s.current.MatchSessionKey(e.name); isSession && !s.recognised {
		s.recognised = s.current.ExtractOwner(content).Kind == profile.User
	}
	s.sawUserField = s.sawUserField || slices.ContainsFunc(layout.Fields, s.isUserField)
	if id == "" {
		return f, nil, nil
	}
	var findings []*finding
	for i, field := range layout.Fields {
		s.remaining -= pathBytes(field) * pathByteCost
		if s.Exhausted() {
			layout.Fields = layout.Fields[:i]
			break
		}
		if s.isUserField(field) {
			_, nested := fieldPath(field)
			findings = append(findings,
				&finding{path: s.options.UserField, nested: nested, rank: rankConfigured, user: field.Text})
		} else if rank := rankField(field); rank > 0 && field.Text != id {
			path, nested := fieldPath(field)
			findings = append(findings, &finding{path: path, nested: nested, rank: rank, user: field.Text})
		}
	}
	if found := s.findWithBuiltin(e.name, content); found != nil {
		findings = append(findings, found)
	}
	slices.SortFunc(findings, compareFindings)
	return f, layout.Fields, findings
}

func (s *Survey) isUserField(f payload.Field) bool {
	return s.hasUserField() && selects(s.userField, f)
}

// findWithBuiltin returns the built-in profile that would find the user if it knew the key's pattern, or nil.
func (s *Survey) findWithBuiltin(name string, content profile.RedisKeyContent) *finding {
	p := s.detector.DetectProfile(name, content)
	if p == nil {
		return nil
	}
	if s.builtin[p.Name] == nil {
		s.builtin[p.Name], _ = profile.New(profile.Options{Framework: p.Name}) // a built-in profile is valid
	}
	owner := s.builtin[p.Name].ExtractOwner(content)
	if owner.Kind != profile.User {
		return nil
	}
	return &finding{framework: p.Name, rank: rankBuiltin, user: owner.ID}
}

func (h *shape) addValue(e example, f format, hasTTL bool, findings []*finding) {
	h.reads++
	h.formats[f]++
	if !hasTTL {
		h.withoutTTL++
	}
	if _, known := h.examples[f]; !known && f.encoding != "" && len(h.examples) < maxEncodings {
		h.examples[f] = e
	}
	var paths []string
	for _, found := range findings[:min(len(findings), maxFindings)] {
		paths = append(paths, found.path)
	}
	for _, found := range findings {
		key := found.framework + " " + found.path
		if h.findings[key] == nil && len(h.findings) < maxFindings {
			found.example, found.format, found.neighbours = e, f, paths
			h.findings[key] = found
		}
		if known := h.findings[key]; known != nil {
			known.count++
		}
	}
}

func (h *shape) addFields(fields []payload.Field) {
	for _, f := range fields {
		if len(h.fields) == maxListedFields {
			return
		}
		if len(f.Path) == 0 || len(f.Path) > maxListedDepth || pathBytes(f) > contract.MaxUserFieldBytes {
			continue
		}
		if path, _ := fieldPath(f); !slices.Contains(h.fields, path) {
			h.fields = append(h.fields, path)
		}
	}
}

func compareFindings(a, b *finding) int {
	return cmp.Or(b.rank-a.rank, b.count-a.count, cmp.Compare(a.path, b.path), cmp.Compare(a.framework, b.framework))
}

// rankedFindings returns the findings that are no outliers, the most likely first.
func (h *shape) rankedFindings() []*finding {
	return slices.DeleteFunc(slices.SortedFunc(maps.Values(h.findings), compareFindings), h.isOutlier)
}

// outlierRatio is how much more common another field must be to make one an outlier.
const outlierRatio = 4

// isOutlier reports whether a field is rare, and occurs without a far more common one. The user's id accompanies the
// other fields of a login, so such a field is rather what a few visitors have entered.
func (h *shape) isOutlier(found *finding) bool {
	if found.rank == rankConfigured {
		return false
	}
	for _, other := range h.findings {
		isFarMoreCommon := other.count >= outlierRatio*found.count
		if found.path != "" && other.path != "" && isFarMoreCommon && !slices.Contains(found.neighbours, other.path) {
			return true
		}
	}
	return false
}

// Report describes the keys that were added. It has advice only if the current settings find no user in them.
func (s *Survey) Report() session.KeySurvey {
	shapes := s.mergedShapes()
	report := session.KeySurvey{Keys: s.keys, Shapes: describeShapes(shapes)}
	if s.recognised || s.options.UserField == profile.None {
		return report
	}
	if s.hasUserField() && !s.sawUserField && s.keys > 0 {
		report.MissingUserField = s.options.UserField
	}
	if report.Proposal = s.propose(shapes); report.Proposal == nil {
		report.Fields = likelySessionFields(shapes)
	}
	return report
}
