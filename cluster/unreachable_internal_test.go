package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestSilentAddressesAreToldEachMinute: not in the first seconds, in which the nodes of a new cluster start.
func TestSilentAddressesAreToldEachMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnanswered()
		began := time.Now()
		var told []time.Duration
		for time.Since(began) < 3*time.Minute {
			if _, warn := u.failed("a:1", errors.New("refused")); warn {
				told = append(told, time.Since(began))
			}
			time.Sleep(time.Second)
		}
		if len(told) != 3 || told[0] != answerGrace || told[1]-told[0] != answerReminder {
			t.Errorf("told after %v", told)
		}
		u.answered("a:1")
		if why, warn := u.failed("a:1", errors.New("refused")); why != "" || warn {
			t.Errorf("told at once after an answer: %q, %v", why, warn)
		}
	})
}

// TestTheNewestCauseIsSaid: a node that was too busy to answer may refuse the key a moment later.
func TestTheNewestCauseIsSaid(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnanswered()
		u.failed("a:1", errors.New("refused"))
		time.Sleep(answerGrace)
		for _, c := range []struct{ cause, want string }{
			{"no answer from port 40001", "no answer from port 40001"},
			{"no answer from port 40002", "no answer from port 40001"}, // nothing new, so the text stays
			{"another key", "another key"},
		} {
			if why, _ := u.failed("a:1", errors.New(c.cause)); why != c.want {
				t.Errorf("after %q it says %q, want %q", c.cause, why, c.want)
			}
		}
	})
}
