package fairqueue

import "time"

const (
	// minLongHold is the shortest hold of a slot after which others pass. A hundred flows can take turns with shorter
	// ones within a second.
	minLongHold = 10 * time.Millisecond
	// A hold is remembered for one to two times holdMemory. That exceeds a round of dozens of flows with holds of a
	// second.
	holdMemory = time.Minute
	// shorterDivisor tells how much shorter the holds of a flow must be to pass after another's hold.
	shorterDivisor = 4
)

// holdHistory gives the flows with short holds as much time as those with long ones. In plain turns, a request of
// microseconds waits for a long hold of every other flow. A nil holdHistory prefers no flow. It is not safe for
// concurrent use.
type holdHistory struct {
	current, previous map[string]time.Duration // the latest hold by flow
	rotated           time.Time

	// Until preferUntil, the flows whose latest hold was below preferBelow come first.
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
	h.current[flow] = held
	if until := now.Add(held); held >= minLongHold && until.After(h.preferUntil) {
		h.preferUntil = until
		h.preferBelow = held / shorterDivisor
	}
}

// isPreferring reports whether some flows now come first.
func (h *holdHistory) isPreferring() bool { return h != nil && time.Now().Before(h.preferUntil) }

func (h *holdHistory) latest(flow string) (held time.Duration, isKnown bool) {
	if held, isKnown = h.current[flow]; !isKnown {
		held, isKnown = h.previous[flow]
	}
	return held, isKnown
}

// isShort reports whether the latest hold of flow was short, or is not known. Only the latest counts, or one slow
// request would put all quick ones of its flow behind those of the others.
func (h *holdHistory) isShort(flow string) bool {
	held, _ := h.latest(flow)
	return held < h.preferBelow
}

// isKnownShort is isShort for a flow that has had a hold. Otherwise many new flows could each pass it once.
func (h *holdHistory) isKnownShort(flow string) bool {
	held, isKnown := h.latest(flow)
	return isKnown && held < h.preferBelow
}

// passesOthers reports whether flow need not wait for a turn of each other flow.
func (h *holdHistory) passesOthers(flow string) bool {
	return h != nil && time.Since(h.preferUntil) < holdMemory && h.isShort(flow)
}
