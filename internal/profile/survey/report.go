package survey

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

func (h *shape) pattern() string { return cmp.Or(h.glob, h.frame.pattern(h.ids)) }

// mergedShapes returns the shapes, the largest first. A random id that starts or ends like a word, or a bare one of
// another length, has given its key a shape of its own, which joins the one that it belongs to.
func (s *Survey) mergedShapes() (merged []*shape) {
	all := slices.SortedFunc(maps.Values(s.shapes), func(a, b *shape) int {
		return cmp.Or(len(a.prefix+a.suffix)-len(b.prefix+b.suffix), b.keys-a.keys, cmp.Compare(a.firstName, b.firstName))
	})
	for _, h := range all {
		if i := slices.IndexFunc(merged, func(other *shape) bool { return other.includes(h) }); i >= 0 {
			merged[i] = merged[i].with(h)
		} else {
			merged = append(merged, h)
		}
	}
	slices.SortStableFunc(merged, func(a, b *shape) int { return b.keys - a.keys })
	return merged
}

// includes reports whether the keys of other look like those of h, apart from accidents of their ids.
func (h *shape) includes(other *shape) bool {
	if h.glob != "" || other.glob != "" || other.keys > h.keys {
		return false
	}
	if h.prefix == other.prefix && h.suffix == other.suffix && h.anyStart == other.anyStart {
		difference := h.bareLength - other.bareLength
		return max(difference, -difference) <= lengthSlack && h.commonFormat() == other.commonFormat()
	}
	if len(h.firstName) != len(other.firstName) {
		return false
	}
	id, hasPrefix := strings.CutPrefix(other.firstName, h.prefix)
	id, hasSuffix := strings.CutSuffix(id, h.suffix)
	return hasPrefix && hasSuffix && h.ids.notHex && h.ids.notUUID && plainIDSyntax.MatchString(id)
}

// withCounts returns a copy of h that also counts the keys of other.
func (h *shape) withCounts(other *shape) *shape {
	sum := *h
	sum.keys += other.keys
	sum.sessions += other.sessions
	sum.reads += other.reads
	sum.withoutTTL += other.withoutTTL
	sum.formats = maps.Clone(h.formats)
	for f, n := range other.formats {
		sum.formats[f] += n
	}
	return &sum
}

// with returns a copy of h that also has the keys and findings of other.
func (h *shape) with(other *shape) *shape {
	sum := h.withCounts(other)
	if h.prefix == other.prefix && h.suffix == other.suffix {
		sum.ids = h.ids.plus(other.ids)
	}
	sum.findings = maps.Clone(other.findings)
	maps.Copy(sum.findings, h.findings)
	return sum
}

// commonFormat returns the format of most values.
func (h *shape) commonFormat() (common format) {
	for _, f := range slices.SortedFunc(maps.Keys(h.formats), compareFormats) {
		if h.formats[f] > h.formats[common] {
			common = f
		}
	}
	return common
}

func compareFormats(a, b format) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.encoding, b.encoding))
}

// describeShapes lists the shapes that may be sessions, and then the others. Those are reduced to their first word,
// because the other words of a cache's keys are often data.
func describeShapes(shapes []*shape) (all []session.KeyShape) {
	var others []*shape
	for _, h := range shapes {
		if h.mayBeSessions() {
			all = append(all, h.describe())
			continue
		}
		glob := cmp.Or(h.glob, FirstWord(h.firstName))
		i := slices.IndexFunc(others, func(other *shape) bool { return other.glob == glob })
		if i < 0 {
			i = len(others)
			others = append(others, &shape{shapeKey: shapeKey{glob: glob}, formats: map[format]int{}})
		}
		others[i] = others[i].withCounts(h)
	}
	slices.SortStableFunc(others, func(a, b *shape) int { return b.keys - a.keys })
	for _, h := range others {
		all = append(all, h.describe())
	}
	return all[:min(len(all), maxReportedShapes)]
}

func (h *shape) describe() session.KeyShape {
	f := h.commonFormat()
	d := session.KeyShape{Pattern: h.pattern(), Keys: h.keys, Sessions: h.sessions, Encoding: f.encoding}
	if h.reads > 0 {
		d.Type = f.kind.String()
	}
	for _, found := range h.rankedFindings() {
		if found.path != "" && len(d.UserFields) < maxReportedFields {
			d.UserFields = append(d.UserFields, found.path)
		}
	}
	return d
}

// likelySessionFields returns the sorted fields of the shape that is most likely to hold sessions. Without a hint in
// its name, that is the largest one whose keys have an id and a TTL.
func likelySessionFields(shapes []*shape) []string {
	i := slices.IndexFunc(shapes, (*shape).mayBeSessions)
	if i < 0 {
		i = slices.IndexFunc(shapes, func(h *shape) bool { return len(h.fields) > 0 && h.withoutTTL == 0 })
	}
	if i < 0 {
		return nil
	}
	return slices.Sorted(slices.Values(shapes[i].fields))
}

func (h *shape) mayBeSessions() bool { return h.glob == "" && (h.sessions > 0 || h.sessionRank() > 0) }
