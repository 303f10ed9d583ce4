package idp

import "github.com/hydrastore/hydrastore/internal/fairqueue"

// SetDecodingSlots replaces the slots of all providers. No request may be in progress.
func (ps *Providers) SetDecodingSlots(slots *fairqueue.Semaphore) {
	for _, p := range ps.all {
		p.decodings = slots
	}
}

// SetLogoutTokenSlots replaces the slots for the signature checks of logout tokens. No request may be in progress.
func (ps *Providers) SetLogoutTokenSlots(slots *fairqueue.Semaphore) { ps.logoutTokens = slots }
