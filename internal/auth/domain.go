package auth

import "strings"

// DomainOwner is an Authenticator whose user names may have the form domain\account, as in Active Directory.
type DomainOwner interface {
	// Domain returns the case-folded domain of all its users, or "" if their names have none.
	Domain() string
}

func domainOf(a Authenticator) string {
	if owner, ok := a.(DomainOwner); ok {
		return owner.Domain()
	}
	return ""
}

// AuthenticatorFor returns the authenticator of a case-folded user name: that of its domain, or else the one without a
// domain, or else the first. One directory's outage thus delays no login at another. all must not be empty, and has at
// most one authenticator for each domain.
func AuthenticatorFor(all []Authenticator, user string) Authenticator {
	domain, _, hasDomain := strings.Cut(user, `\`)
	fallback := all[0]
	for _, a := range all {
		if domainOf(a) == "" {
			fallback = a
		} else if hasDomain && domainOf(a) == domain {
			return a
		}
	}
	return fallback
}

// DirectoryQueues has a queue of password checks for each domain, so that a slow directory fills only its own. A queue
// admits as many checks as its authenticator can run, whose own queue is not fair. It is safe for concurrent use.
type DirectoryQueues struct {
	authenticators []Authenticator
	byDomain       map[string]*PasswordCheckQueue
}

func newDirectoryQueues(authenticators []Authenticator, maxWaiters int) *DirectoryQueues {
	q := &DirectoryQueues{authenticators: authenticators, byDomain: map[string]*PasswordCheckQueue{}}
	for _, a := range authenticators {
		q.byDomain[domainOf(a)] = NewPasswordCheckQueue(a.MaxConcurrency(), maxWaiters)
	}
	return q
}

// For returns the queue for a case-folded user name. There must be at least one authenticator.
func (q *DirectoryQueues) For(user string) *PasswordCheckQueue {
	return q.byDomain[domainOf(AuthenticatorFor(q.authenticators, user))]
}

// WaiterCount returns the number of checks that wait in all queues.
func (q *DirectoryQueues) WaiterCount() (n int) {
	for _, queue := range q.byDomain {
		n += queue.WaiterCount()
	}
	return n
}
