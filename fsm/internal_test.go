package fsm

import (
	"fmt"

	"github.com/hydrastore/hydrastore/session"
)

// SetFormatLevel lets the package's external tests lower the level, which no command can.
func (m *Machine) SetFormatLevel(level uint32) { stateOf(m).level = level }

// SetUserCount makes the state count n users, without storing them.
func (m *Machine) SetUserCount(n int) {
	users := &stateOf(m).users
	users.withoutAccount += n - users.count()
}

// EvictionOrder lists the sessions that an application loses at its memory quota.
func (m *Machine) EvictionOrder(application string) (ids []session.ID) {
	s := stateOf(m)
	for seq := range s.applications.Find(application).EvictionOrder() {
		ids = append(ids, s.sessions.recs.At(s.sessions.order.Find(seq)).id)
	}
	return ids
}

// PackAll packs every chunk that has a free slot, even while a snapshot runs.
func (m *Machine) PackAll() {
	m.withWriteLock(func() {
		for _, pool := range stateOf(m).recordPools() {
			for pool.SpareBytes() > 0 {
				pool.PackNext()
			}
		}
	})
}

// SpareRecordBytes returns the memory that PackAll would release.
func (m *Machine) SpareRecordBytes() int64 { return stateOf(m).spareRecordBytes() }

// UserMemoryBytes returns the accounted bytes outside applications.
func (m *Machine) UserMemoryBytes() int64 {
	used, _ := stateOf(m).userMemory(nil)
	return used
}

// ServiceBytes returns what the services of all policies are charged.
func (m *Machine) ServiceBytes() (total int64) {
	for _, bytes := range stateOf(m).sessions.serviceBytes {
		total += bytes
	}
	return total
}

// ObserveApplyLock makes Apply call onLock after it has taken the state's lock, and onUnlock before it releases it.
func (m *Machine) ObserveApplyLock(onLock, onUnlock func()) {
	m.applyLock.mu = observedLock{tryLocker: &m.mu, onLock: onLock, onUnlock: onUnlock}
}

type observedLock struct {
	tryLocker
	onLock, onUnlock func()
}

func (observedLock) TryLock() bool { return false }

func (l observedLock) Lock() {
	l.tryLocker.Lock()
	l.onLock()
}

func (l observedLock) Unlock() {
	l.onUnlock()
	l.tryLocker.Unlock()
}

// HeapGapThresholdBytes returns the gaps above which a pass of defragmentation starts. It takes no lock.
func (m *Machine) HeapGapThresholdBytes() int64 { return stateOf(m).heapGapThresholdBytes() }

// RetainedBytes returns a number that grows by the memory that running snapshots retain.
func (m *Machine) RetainedBytes() int64 { return stateOf(m).retainedBytes() }

// Counters describes what Apply maintains step by step, and a restore counts from the records.
func (m *Machine) Counters() string {
	s, stats := stateOf(m), m.Stats()
	ss, us := &s.sessions, &s.users
	stats.FragmentedBytes = 0
	text := fmt.Sprintf("%+v\n", stats)
	text += fmt.Sprintln("bytes", m.MemoryBytes(), m.UserMemoryBytes(), m.ServiceBytes(), ss.renewalReserveBytes)
	text += fmt.Sprintf("applications %+v %d\n", s.applications.MemoryBytes(), s.applications.ReservedBytes(nil))
	text += fmt.Sprintln("sessions", ss.n, ss.live, ss.revoked, ss.permanentRevoked, ss.delegated.Len(), ss.siteKeys.Len())
	text += fmt.Sprintln("indexes", ss.identities.Len(), ss.revalidations.Len(), ss.rechecks.Len(), ss.claimExpiries.Len())
	text += fmt.Sprintln("users", us.admins, us.enabledAdmins, us.enrolled.Len(), us.orphans.Len(), us.bySubject.Len())
	for _, p := range s.policies.sorted() {
		text += fmt.Sprintln(p.Name, p.users, p.live, p.livePermanent, p.permanent, p.idle.n, p.overridden.n, p.absolute.n)
	}
	return text
}

// MaxCachedAppKeys and AppKeyCacheLifetime are the bounds of the cache behind AppSettingsByKey.
const (
	MaxCachedAppKeys    = maxCachedAppKeys
	AppKeyCacheLifetime = appKeyCacheLifetime
)

// IsAppKeyCached reports whether AppSettingsByKey would take no lock.
func (m *Machine) IsAppKeyCached(key session.KeyHash) bool { return m.appKeys.get(key) != nil }

// MostAllocatedBytes is appdb.Table.MostAllocatedBytes.
func (m *Machine) MostAllocatedBytes() (application string, bytes int64) {
	return stateOf(m).applications.MostAllocatedBytes()
}
