package appdb

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// countIncident adds n to a counter in incidentDatabase. Its name is "KIND DETAIL", its value the count and the time.
func (t *Table) countIncident(a *Application, kind session.IncidentKind, detail string, n int64) {
	kinds := contract.IncidentKinds()
	if n <= 0 || n > math.MaxUint32 || !slices.Contains(kinds, kind) {
		return
	}
	name := string(kind) + " " + contract.SanitizeIncidentDetail(detail)
	isFull := a.databases[incidentDatabase].Len >= contract.MaxIncidents-len(kinds)
	if isFull && a.internalKey(incidentDatabase, name) == nil {
		name = string(kind) + " " + session.OtherIncidents
	}
	count := numberAt(stringValue(a.internalKey(incidentDatabase, name)), 0) + uint64(n)
	t.putInternalKey(a, incidentDatabase, name, encodeNumbers(count, uint64(t.env.ClockMS)))
}

// CountEvictionAtLimit counts a session key that a limit on the number of sessions is about to evict.
func (t *Table) CountEvictionAtLimit(s Session) {
	t.countIncident(t.applicationOf(s), session.IncidentEvicted, "at a session limit", 1)
}

func (t *Table) incidents(a *Application) (all []session.Incident) {
	for it := range a.databases[incidentDatabase].All() {
		kind, detail, _ := strings.Cut(it.Name, " ")
		value := stringValue(it)
		all = append(all, session.Incident{
			Kind: session.IncidentKind(kind), Detail: detail, Count: int64(numberAt(value, 0)),
			LastAt: t.env.WallOffset.Time(int64(numberAt(value, 1))),
		})
	}
	slices.SortFunc(all, func(a, b session.Incident) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Detail, b.Detail))
	})
	return all
}
