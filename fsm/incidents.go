package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// countIncident adds to a counter in incidentDatabase. Its name is "KIND DETAIL", its value the count and the time.
func (s *state) countIncident(a *application, kind session.IncidentKind, detail string, n int64) {
	kinds := session.IncidentKinds()
	if n <= 0 || n > math.MaxUint32 || !slices.Contains(kinds, kind) {
		return
	}
	table := &a.tables[incidentDatabase]
	k := a.decodeKey(incidentDatabase, string(kind)+" "+session.IncidentDetail(detail))
	if table.Len >= session.MaxIncidents-len(kinds) && table.Get(k.hash) == nil {
		k = a.decodeKey(incidentDatabase, string(kind)+" "+session.OtherIncidents)
	}
	old := []byte(stringOf(table.Get(k.hash)))
	value := keyspace.String(appendUints(nil, readUint(old, 0)+uint64(n), uint64(s.clock)))
	s.putItem(a, incidentDatabase, &kvstore.Item{Hash: k.hash, Name: k.name, Entry: keyspace.Entry{Value: value}})
}

func (a *application) incidents() (all []session.Incident) {
	for it := range a.tables[incidentDatabase].All() {
		kind, detail, _ := strings.Cut(it.Name, " ")
		value := []byte(stringOf(it))
		all = append(all, session.Incident{
			Kind: session.IncidentKind(kind), Detail: detail, Count: int64(readUint(value, 0)),
			LastAt: time.UnixMilli(int64(readUint(value, 1))).UTC(),
		})
	}
	slices.SortFunc(all, func(a, b session.Incident) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Detail, b.Detail))
	})
	return all
}
