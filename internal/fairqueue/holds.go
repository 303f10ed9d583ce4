package fairqueue

import "time"

const (
	// minLongHold is the shortest hold of a slot after which others pass. A hundred flows can take turns with shorter
	// ones within a second.
	minLongHold = 10 * time.Millisecond
	// holdMemory is how long a hold is remembered at least, and half as long as at most. It exceeds a round of dozens
	// of flows with holds of a second.
	holdMemory = time.Minute
	// shorterDivisor tells how much shorter the holds of a flow must be to pass after another's hold.
	shorterDivisor = 4
)

// holdHistory gives the flows with short holds as much time as those with long ones. In plain turns, a request of
// microseconds waits for a long hold of every other flow. A nil holdHistory prefers no flow. It is not safe for
// concurrent use.
type holdHistory struct {
	current, previous map[string]time.Duration // the longest hold by flow
	rotated           time.Time

	// Until preferUntil, the flows whose holds were all below preferBelow come first.
	preferUntil time.Time
	preferBelow time.Duration
}

// add records that a flow has released a slot.
func (h *holdHistory) add(flow string, held time.Duration) {
	now := time.Now()
	if age := now.Sub(h.rotated); age >= holdMemory {
		h.previous = nil
		if age < 2*holdMemory {
			h.previous = h.current
		}
		h.current = map[string]time.Duration{}
		h.rotated = now
	}
	h.current[flow] = max(h.current[flow], held)
	if until := now.Add(held); held >= minLongHold && until.After(h.preferUntil) {
		h.preferUntil = until
		h.preferBelow = held / shorterDivisor
	}
}

// isPreferring reports whether some flows now come first.
func (h *holdHistory) isPreferring() bool { return h != nil && time.Now().Before(h.preferUntil) }

// isShort reports whether flow has had no long hold recently, which includes a flow without any.
func (h *holdHistory) isShort(flow string) bool {
	return max(h.current[flow], h.previous[flow]) < h.preferBelow
}

// isKnownShort is isShort for a flow that has had a hold. Otherwise many new flows could each pass it once.
func (h *holdHistory) isKnownShort(flow string) bool {
	_, isCurrent := h.current[flow]
	_, isPrevious := h.previous[flow]
	return (isCurrent || isPrevious) && h.isShort(flow)
}

// passesOthers reports whether flow need not wait for a turn of each other flow.
func (h *holdHistory) passesOthers(flow string) bool {
	return h != nil && time.Since(h.preferUntil) < holdMemory && h.isShort(flow)
}
