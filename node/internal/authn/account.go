package authn

import "github.com/hydrastore/hydrastore/fsm"

// Account returns the account of that folded name in local state, or the zero record. A user who only has sessions has
// none.
func Account(m *fsm.Machine, name string) (fsm.UserRecord, bool) {
	record, ok := m.User(name)
	if !ok || record.NoAccount {
		return fsm.UserRecord{}, false
	}
	return record, true
}
