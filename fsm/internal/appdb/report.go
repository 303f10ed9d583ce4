package appdb

import (
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Suppressed writes and evictions of anonymous sessions are reported as events. Any visitor can cause them, so a flood
// would rotate other evidence out of the audit log. Each kind therefore has an allowance, which is replicated because
// all nodes must write the same lines. Incidents count everything.
const (
	reportPeriodMS   = 60_000
	maxReports       = 60 // of one application and kind in a period
	maxReportsPerKey = 10 // so that one key does not hide the others
)

// The allowances, as keys in MetadataDatabase. Each value has the start of the period, the number of events that were
// omitted since the last report, and the fingerprints of the period's reports.
const (
	suppressionReports = "reported-suppressions"
	// A crawler's sessions have their own allowance, so that they do not hide the loss of a cart.
	unusedEvictionReports = "reported-unused-evictions"
	usedEvictionReports   = "reported-used-evictions"
)

// Report describes a suppressed write, or the eviction of an anonymous session.
type Report struct {
	Application    string
	KeyFingerprint uint64 // see Settings.KeyFingerprint
	User           string // that the suppressed value names; "" = unknown
	Banned         bool   // a ban has suppressed the write, and not a tombstone
	Omitted        uint64 // earlier events of this kind that exceeded the allowance
}

// newReport takes one report from an allowance. ok is false if none is left.
func (t *Table) newReport(a *Application, allowance string, key keyID) (r Report, ok bool) {
	const headerBytes = 16
	value := stringValue(a.metadata(allowance))
	startMS, omitted, reported := int64(numberAt(value, 0)), numberAt(value, 1), value[min(headerBytes, len(value)):]
	if t.env.ClockMS >= startMS+reportPeriodMS {
		startMS, reported = t.env.ClockMS, ""
	}
	r = Report{Application: a.settings.Name, KeyFingerprint: key.fingerprint(), Omitted: omitted}
	fingerprint := string(encodeNumbers(r.KeyFingerprint))
	ok = len(reported) < maxReports*len(fingerprint) && strings.Count(reported, fingerprint) < maxReportsPerKey
	if ok {
		omitted, reported = 0, reported+fingerprint
	} else {
		omitted++
	}
	t.putMetadata(a, allowance, encodeNumbers(uint64(startMS), omitted)+keyspace.String(reported))
	return r, ok
}

// suppressedWrite is a write that a tombstone or a ban has suppressed.
type suppressedWrite struct {
	user   string // that the value names; "" = unknown
	banned bool
}

func (o *overlay) reportSuppressedWrite(k *txKey) {
	o.t.countIncident(o.app, session.IncidentStaleWrite, "", 1)
	if r, ok := o.t.newReport(o.app, suppressionReports, k.keyID); ok {
		r.User, r.Banned = k.suppressed.user, k.suppressed.banned
		o.t.sessions.ReportSuppressedWrite(r)
	}
}

// reportEviction reports an evicted session if it is anonymous. The others have the event of their end.
func (t *Table) reportEviction(s Session) {
	if !t.isAnonymous(s) {
		return
	}
	allowance := unusedEvictionReports
	if s.isReused() {
		allowance = usedEvictionReports
	}
	if r, ok := t.newReport(t.applicationOf(s), allowance, t.idOf(s)); ok {
		t.sessions.ReportEviction(s.Ref, r)
	}
}
