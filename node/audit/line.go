package audit

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"reflect"
	"strings"
	"time"
	"unicode"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Line is one line of the audit log. The names and order of its fields are stable: see docs/audit.md. The lines of an
// entry are identical on all nodes.
type Line struct {
	Time     string `json:"time"`
	Event    string `json:"event"`
	Index    uint64 `json:"index"`
	Position int    `json:"position"`

	ClusterTime string `json:"cluster_time,omitempty"` // only if it differs from Time

	User           string                 `json:"user,omitempty"`
	SessionID      string                 `json:"session_id,omitempty"`
	Number         uint64                 `json:"number,omitempty"`
	KeyFingerprint session.KeyFingerprint `json:"key_fingerprint,omitempty"`
	Policy         string                 `json:"policy,omitempty"`
	ClientIP       string                 `json:"client_ip,omitempty"`
	UserAgent      string                 `json:"user_agent,omitempty"`
	Method         string                 `json:"method,omitempty"`
	SecondFactor   bool                   `json:"second_factor,omitempty"`
	Subject        string                 `json:"subject,omitempty"`
	Label          string                 `json:"label,omitempty"`
	ParentID       string                 `json:"parent_id,omitempty"`
	Cause          string                 `json:"cause,omitempty"`
	Reason         string                 `json:"reason,omitempty"`
	Field          string                 `json:"field,omitempty"`
	Permanent      bool                   `json:"permanent,omitempty"`
	Count          uint64                 `json:"count,omitempty"`
	Users          uint64                 `json:"users,omitempty"`
	Origin         string                 `json:"origin,omitempty"`
	Version        uint64                 `json:"version,omitempty"`

	PasswordChanged bool                   `json:"password_changed,omitempty"`
	Changes         map[string]fieldChange `json:"changes,omitempty"`

	Actor          string `json:"actor,omitempty"`
	ActorSessionID string `json:"actor_session_id,omitempty"`
	ActorIP        string `json:"actor_ip,omitempty"`
	System         bool   `json:"system,omitempty"`

	// Only in gap lines.
	FromIndex uint64 `json:"from_index,omitempty"`
	ToIndex   uint64 `json:"to_index,omitempty"`
	Node      string `json:"node,omitempty"`
}

// fieldChange is the old and new value of a field of a user or policy. From is absent if there was none.
type fieldChange struct {
	From any `json:"from,omitempty"`
	To   any `json:"to"`
}

// gapEvent is the event name of a line that reports missing audit lines. It is the only kind of line that does not come
// from the replicated log.
const gapEvent = "gap"

// appendLines appends the lines of an item.
func (l *Log) appendLines(out *bytes.Buffer, it queueItem) {
	encoder := json.NewEncoder(out) // writes exactly one line per value
	encoder.SetEscapeHTML(false)
	if g := it.gap; g != nil {
		_ = encoder.Encode(Line{
			Time: it.at.wall(), ClusterTime: it.at.clusterIfOffset(),
			Event: gapEvent, Index: g.to, Position: -1,
			Reason: g.reason, Count: g.lines, FromIndex: g.from, ToIndex: g.to, Node: l.config.Node,
		})
		return
	}
	for i, e := range it.events[it.skip:] {
		_ = encoder.Encode(newLine(it, it.skip+i, e)) // strings and numbers always encode
	}
}

func newLine(it queueItem, position int, e fsm.Event) Line {
	l := Line{
		Time: it.at.wall(), ClusterTime: it.at.clusterIfOffset(),
		Event: string(e.Kind), Index: it.index, Position: position,
		User: e.User, SessionID: formatID(e.Session), Number: e.Number, Policy: e.Policy, ClientIP: formatAddress(e.Address),
		SecondFactor: e.SecondFactor, Label: e.Label, ParentID: formatID(e.Parent),
		UserAgent: e.UserAgent, Subject: e.Subject,
		Method: e.Method, Reason: e.Reason, Field: e.Field, Permanent: e.Permanent, Count: e.Count, Users: e.Users,
		Origin: e.Origin, Version: e.Version, PasswordChanged: e.PasswordChanged,
		Actor: e.Actor.User, ActorSessionID: formatID(e.Actor.Session), ActorIP: formatAddress(e.Actor.Address),
		System: e.Actor.System,
	}
	if e.KeyFingerprint != 0 {
		l.KeyFingerprint = contract.FormatKeyFingerprint(e.KeyFingerprint)
	}
	if e.Cause != 0 {
		l.Cause = e.Cause.String()
	}
	switch {
	case e.UserAfter != nil:
		l.Changes = diffRecords(e.UserBefore, e.UserAfter)
		if before := e.UserBefore; before != nil && before.Name != e.User {
			l.Changes["user"] = fieldChange{From: before.Name, To: e.User}
		}
	case e.PolicyAfter != nil:
		l.Changes = diffRecords(e.PolicyBefore, e.PolicyAfter)
	case e.LimitsAfter != nil:
		l.Changes = diffRecords(e.LimitsBefore, e.LimitsAfter)
	case e.ApplicationAfter != nil:
		l.Changes = diffRecords(e.ApplicationBefore, e.ApplicationAfter)
	}
	return l
}

func formatTime(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

func formatID(id session.ID) string {
	if id == (session.ID{}) {
		return ""
	}
	return id.String()
}

func formatAddress(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

// diffRecords compares two records by reflection, so that new fields of a user or policy appear in the audit log
// automatically.
func diffRecords[T any](before, after *T) map[string]fieldChange {
	first := before == nil
	if first {
		before = new(T)
	}
	out := map[string]fieldChange{}
	diffFields(out, reflect.ValueOf(before).Elem(), reflect.ValueOf(after).Elem(), first)
	return out
}

// diffFields records the differing fields in out. Embedded structs are flattened.
func diffFields(out map[string]fieldChange, a, b reflect.Value, first bool) {
	for i := range a.NumField() {
		if a.Type().Field(i).Anonymous {
			diffFields(out, a.Field(i), b.Field(i), first)
			continue
		}
		name := a.Type().Field(i).Name
		from, to := toAPIFieldValue(a.Field(i)), toAPIFieldValue(b.Field(i))
		switch {
		case isFieldOmittedFromDiff(name), name == "Pin" && b.Field(i).IsZero():
		case first:
			out[apiFieldName(name, a.Field(i))] = fieldChange{To: to}
		case !reflect.DeepEqual(from, to):
			out[apiFieldName(name, a.Field(i))] = fieldChange{From: from, To: to}
		}
	}
}

// isFieldOmittedFromDiff reports whether a field is derived from others or already part of the line.
func isFieldOmittedFromDiff(name string) bool {
	switch name {
	case "Name", "Version", "Sessions", "CreatedAt", "HasPassword", "Usage":
		return true
	}
	return false
}

// toAPIFieldValue returns a field's value as the API shows it, with durations in seconds.
func toAPIFieldValue(v reflect.Value) any {
	switch value := v.Interface().(type) {
	case session.Pin:
		return map[string]string{"issuer": value.Issuer, "subject": value.Subject}
	case time.Duration:
		if value < 0 {
			return -1 // "default", in every unit
		}
		return value.Seconds()
	default:
		if v.Kind() == reflect.Slice && v.IsNil() {
			return reflect.MakeSlice(v.Type(), 0, 0).Interface()
		}
		return value
	}
}

// apiFieldName returns a field's name in the API: the duration IdleTimeout is idle_timeout_s, and MD5Login is
// md5_login.
func apiFieldName(name string, v reflect.Value) string {
	var out strings.Builder
	before := 'A' // no leading underscore
	for _, r := range name {
		if unicode.IsUpper(r) && !unicode.IsUpper(before) {
			out.WriteByte('_')
		}
		out.WriteRune(unicode.ToLower(r))
		before = r
	}
	if v.Type() == reflect.TypeFor[time.Duration]() {
		out.WriteString("_s")
	}
	return out.String()
}
