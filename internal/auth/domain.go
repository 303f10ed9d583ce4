package auth

import (
	"slices"
	"strings"
)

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

// AuthenticatorsFor returns the authenticators to ask about a case-folded user name, in order: those of its domain, or
// else those without a domain, or else all. One directory's outage thus delays no login at another.
func AuthenticatorsFor[A Authenticator](all []A, user string) []A {
	domains := []string{""}
	if domain, _, found := strings.Cut(user, `\`); found {
		domains = []string{domain, ""}
	}
	for _, domain := range domains {
		matching := slices.DeleteFunc(slices.Clone(all), func(a A) bool { return domainOf(a) != domain })
		if len(matching) > 0 {
			return matching
		}
	}
	return all
}

// DirectoryQueues has a queue of password checks for each domain, so that a slow directory fills only its own. A queue
// admits as many checks as its authenticators can run, because their own queues are not fair. It is safe for concurrent
// use.
type DirectoryQueues struct {
	authenticators []Authenticator
	byDomain       map[string]*PasswordCheckQueue
}

func newDirectoryQueues(authenticators []Authenticator, maxWaiters int) *DirectoryQueues {
	checks := map[string]int{}
	for _, a := range authenticators {
		checks[domainOf(a)] += a.MaxConcurrency()
	}
	q := &DirectoryQueues{authenticators: authenticators, byDomain: map[string]*PasswordCheckQueue{}}
	for domain, n := range checks {
		q.byDomain[domain] = NewPasswordCheckQueue(n, maxWaiters)
	}
	return q
}

// For returns the queue for a case-folded user name. There must be at least one authenticator.
func (q *DirectoryQueues) For(user string) *PasswordCheckQueue {
	first := AuthenticatorsFor(q.authenticators, user)[0]
	return q.byDomain[domainOf(first)]
}

// WaiterCount returns the number of checks that wait in all queues.
func (q *DirectoryQueues) WaiterCount() (n int) {
	for _, queue := range q.byDomain {
		n += queue.WaiterCount()
	}
	return n
}
