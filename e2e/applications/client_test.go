//go:build integration

package applications_test

import (
	"maps"
	"os/exec"
	"path"
	"slices"
	"testing"
)

// client is one session library in its framework: a row of the table.
type client struct {
	name string // the session libraries' common names
	dir  string // of the application, below testdata
	// variant distinguishes rows that share a directory and differ in a setting.
	variant string
	// command returns the command that starts the application in a directory, or an error that names a missing dependency.
	command func(t *testing.T, appDir string) (*exec.Cmd, error)
	// userField is the path of the user ID, if Hydrastore does not detect it.
	userField string
	// sessionPattern matches its session keys, if no built-in pattern does.
	sessionPattern string
	advice         string // further settings, for docs/tested-applications.md
	// breaks maps the properties that the library violates with every store to the reason.
	breaks map[property]string
	// breaksOverRedis maps those that it also violates with plain Redis.
	breaksOverRedis map[property]string
}

// clients returns all rows. Each runtime has its own file.
func clients() []client {
	return slices.Concat(
		nodeClients(), pythonClients(), phpClients(), rubyClients(), perlClients(), goClients(), javaClients(),
	)
}

// redisAcceptsStaleWrites is why most clients violate some properties with plain Redis: a request that read its session
// before a logout writes it back afterwards.
func redisAcceptsStaleWrites() map[property]string {
	const why = "Redis cannot know that the session was ended"
	return map[property]string{staleWriteIsDropped: why, staleWriteAfterView: why}
}

// neitherListNorClear is why many clients violate two properties with every store.
func neitherListNorClear() map[property]string {
	const why = "the library can neither list nor clear sessions"
	return map[property]string{sessionsAreListed: why, allCanBeCleared: why}
}

// This is the control: each application must work with the store that it was written for.
func TestClients_OverRedis(t *testing.T) {
	t.Parallel()
	for _, c := range clients() {
		t.Run(path.Join(c.dir, c.variant), func(t *testing.T) {
			t.Parallel()
			breaks := map[property]string{}
			maps.Copy(breaks, c.breaks)
			maps.Copy(breaks, c.breaksOverRedis)
			c.test(t, c.start(t, plainRedis(t)), breaks)
		})
	}
}

// test checks every property. Exactly those in breaks must fail.
func (c client) test(t *testing.T, s *site, breaks map[property]string) {
	t.Helper()
	known := map[property]bool{}
	for _, check := range checks() {
		known[check.property] = true
		if check.property == usersAreKnown && s.usersOf == nil {
			continue
		}
		t.Run(string(check.property), func(t *testing.T) {
			err := check.run(t, s)
			switch why, expected := breaks[check.property]; {
			case err != nil && !expected:
				t.Error(err)
			case err == nil && expected:
				t.Errorf("%s has this property, but its row denies it: %s", c.name, why)
			case expected:
				t.Logf("fails as expected: %v. %s", err, why)
			}
		})
	}
	for p := range breaks {
		if !known[p] {
			t.Errorf("the row of %s names %q, which is not a promise", c.name, p)
		}
	}
}
