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
	name   string // the libraries that keep the session, as people know them
	folder string // of the application, below testdata
	// variant tells apart the rows of one folder that differ in a setting.
	variant string
	// command makes the command that starts the application of a folder. An error says what is not installed.
	command func(t *testing.T, folder string) (*exec.Cmd, error)
	// userField is where the application keeps its user, if Hydrastore does not find that by itself.
	userField string
	// sessionPattern matches its session keys, if no built-in pattern does.
	sessionPattern string
	advice         string // what else to set, for the page docs/session-libraries.md
	// breaks has the promises that the library breaks over every store, with the reason.
	breaks map[promise]string
	// breaksOverRedis has those that it breaks in addition when the store is plain Redis.
	breaksOverRedis map[promise]string
}

// clients are all rows. Each runtime has a file with its own.
func clients() []client {
	return slices.Concat(
		nodeClients(), pythonClients(), phpClients(), rubyClients(), perlClients(), goClients(), javaClients(),
	)
}

// redisStoresLateSaves is why most clients break some promises over plain Redis: a request that read its session before
// a log-out writes it again after that.
func redisStoresLateSaves() map[promise]string {
	const why = "Redis cannot know that the session was ended"
	return map[promise]string{lateSaveIsLost: why, lateSaveAfterView: why}
}

// neitherListNorClear is why many clients break two promises over every store.
func neitherListNorClear() map[promise]string {
	const why = "the library can neither list nor clear sessions"
	return map[promise]string{sessionsAreListed: why, allCanBeEnded: why}
}

// TestClientsOverRedis tests the applications themselves: each must work over the store that it was written for.
func TestClientsOverRedis(t *testing.T) {
	t.Parallel()
	for _, c := range clients() {
		t.Run(path.Join(c.folder, c.variant), func(t *testing.T) {
			t.Parallel()
			breaks := map[promise]string{}
			maps.Copy(breaks, c.breaks)
			maps.Copy(breaks, c.breaksOverRedis)
			c.test(t, c.start(t, plainRedis(t)), breaks)
		})
	}
}

// test tries every promise. The application must keep those that are not in breaks, and break the others.
func (c client) test(t *testing.T, s *site, breaks map[promise]string) {
	t.Helper()
	known := map[promise]bool{}
	for _, check := range checks() {
		known[check.promise] = true
		if check.promise == usersAreKnown && s.usersOf == nil {
			continue
		}
		t.Run(string(check.promise), func(t *testing.T) {
			err := check.run(t, s)
			switch why, expected := breaks[check.promise]; {
			case err != nil && !expected:
				t.Error(err)
			case err == nil && expected:
				t.Errorf("%s keeps this promise. Its row says that it does not: %s", c.name, why)
			case expected:
				t.Logf("as its row says: %v. %s", err, why)
			}
		})
	}
	for p := range breaks {
		if !known[p] {
			t.Errorf("the row of %s names %q, which is not a promise", c.name, p)
		}
	}
}
