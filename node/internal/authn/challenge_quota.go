package authn

import (
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// challengeQuota keeps one user from filling the table of used challenges. It counts only correct responses, so that
// others cannot use up a user's quota; the login throttle limits wrong ones. It is safe for concurrent use.
type challengeQuota struct {
	fsm       *fsm.Machine
	monotonic func() time.Duration

	mu        sync.Mutex
	windowEnd time.Duration  // by monotonic; a window lasts contract.ChallengeLifetime
	used      map[string]int // in this window, by account
}

// check returns CodeOverloaded if the table is half full, and user has used its quota at this node.
func (q *challengeQuota) check(user string) error {
	if q.usedBy(user) >= contract.ChallengesPerUser && q.fsm.Stats().UsedChallenges >= contract.MaxUsedChallenges/2 {
		return fairqueue.ErrOverloaded("logins by challenge")
	}
	return nil
}

func (q *challengeQuota) usedBy(user string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.renewWindowLocked()
	return q.used[user]
}

// count records a correct response of user.
func (q *challengeQuota) count(user string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.renewWindowLocked()
	q.used[user]++
}

func (q *challengeQuota) renewWindowLocked() {
	now := q.monotonic()
	if q.used == nil || now >= q.windowEnd {
		q.windowEnd = now + contract.ChallengeLifetime
		q.used = map[string]int{}
	}
}
