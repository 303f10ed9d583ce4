package appdb

// totals are sums over all applications. Every write that needs memory reads them, and a visit of a thousand
// applications would take ten times as long as the write.
type totals struct {
	plainKeyBytes     int64
	sessionBytes      int64 // see Session.size
	heldSessionBytes  int64 // see Session.heldBytes
	anonymousSessions int64
	// fixedQuotas are the values of MaxMemoryBytes other than 0, in any order. Their sum depends on the budget.
	fixedQuotas []int64
}

// recountPlainKeys must follow each change of an application's databases.
func (t *Table) recountPlainKeys(a *Application) {
	var bytes int64
	for db := range reservationDatabase { // the others have small, fixed bounds
		bytes += a.databases[db].Bytes
	}
	t.totals.plainKeyBytes += bytes - a.plainKeyBytes
	a.plainKeyBytes = bytes
}

// recountQuotas must follow each change of the applications or of their quotas.
func (t *Table) recountQuotas() {
	t.totals.fixedQuotas = nil
	for a := range t.All() {
		if quota := a.settings.MaxMemoryBytes; quota != 0 {
			t.totals.fixedQuotas = append(t.totals.fixedQuotas, quota)
		}
	}
}
