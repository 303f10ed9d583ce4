package auth

import (
	"net/netip"
	"time"
)

const (
	// servedTime is for how long at least a site is remembered, unless there are too many.
	servedTime = 5 * time.Minute
	// maxServedSites is how many sites are remembered for each servedTime: 16,384 take about a megabyte.
	maxServedSites = 1 << 14
)

// servedSites remembers from which sites passwords were checked lately, in two parts. When the newer part is full or
// old the older one is forgotten. The zero value is empty.
type servedSites struct {
	newer, older map[netip.Addr]struct{}
	begun        time.Time // when newer was empty
}

func (s *servedSites) add(site netip.Addr) {
	s.forget()
	s.newer[site] = struct{}{}
}

func (s *servedSites) has(site netip.Addr) bool {
	s.forget()
	_, newer := s.newer[site]
	_, older := s.older[site]
	return newer || older
}

func (s *servedSites) forget() {
	age := time.Since(s.begun)
	if age < servedTime && len(s.newer) < maxServedSites {
		return
	}
	if s.older = s.newer; age >= 2*servedTime {
		s.older = nil
	}
	s.newer, s.begun = map[netip.Addr]struct{}{}, time.Now()
}
