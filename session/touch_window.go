package session

import "time"

// EffectiveTouchWindow returns the touch window. TouchWindowAuto becomes a fraction of SlidingTimeout.
func (p Policy) EffectiveTouchWindow() time.Duration {
	if p.TouchWindow != TouchWindowAuto {
		return p.TouchWindow
	}
	if !p.HasTimeout() {
		return MaxTouchWindow // only the TTL of each session limits it
	}
	return defaultTouchWindow(p.SlidingTimeout())
}

// SessionTouchWindow returns the touch window of a session with a per-session idle timeout.
func (p Policy) SessionTouchWindow(idle time.Duration) time.Duration {
	if p.TouchWindow == TouchWindowAuto {
		return defaultTouchWindow(idle)
	}
	return min(p.TouchWindow, idle)
}

func defaultTouchWindow(timeout time.Duration) time.Duration {
	return min(timeout/TouchWindowFraction, MaxTouchWindow).Truncate(time.Millisecond)
}

// SlidingTimeout returns the shorter of the idle and the inactivity timeout, or 0 if the policy has neither.
func (p Policy) SlidingTimeout() time.Duration {
	if p.IdleTimeout == 0 || p.InactivityTimeout == 0 {
		return max(p.IdleTimeout, p.InactivityTimeout)
	}
	return min(p.IdleTimeout, p.InactivityTimeout)
}

// HasTimeout reports whether the policy ends sessions. A policy without a timeout admits only applications' sessions.
func (p Policy) HasTimeout() bool { return p.SlidingTimeout() != 0 || p.AbsoluteLifetime != 0 }
