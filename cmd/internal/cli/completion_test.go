package cli_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/node/nodetest"
)

// complete returns the words that a shell offers at the end of a line, and cobra's directive (":4" = no files).
func (x *terminal) complete(line string) string {
	x.t.Helper()
	args := append([]string{"__complete"}, strings.Split(line, " ")...)
	stdout, _, _ := x.runArgs(args)
	return strings.Join(strings.Fields(stdout), " ")
}

func TestCompletion_OffersValues(t *testing.T) {
	t.Parallel()
	node := newNode(t, nodetest.Options{Others: failingPeer()})
	x := newTerminalFor(t, node, node)
	x.logIn()
	x.addShop()
	for line, want := range map[string]string{
		"user show ":                     "ada bob eve shop :4",
		"user show b":                    "bob :4",
		"user rename bob ":               ":4",
		"user delete bob e":              "eve :4",
		"user add ":                      ":4",
		"user add x --role user,he":      "user,helpdesk :4",
		"user set eve --policy web,d":    "web,default :4",
		"session list --of-user a":       "ada :4",
		"session list --application ":    "shop :4",
		"policy show w":                  "web :4",
		"policy set web --no-tickle ":    "true false :4",
		"policy set web --bind-address ": "off log strict :4",
		"policy set web --preset hi":     "high-value :4",
		"limits set --on-limit e":        "evict_oldest evict_idle :4",
		"app key ":                       "shop :4",
		"app add x --eviction ":          "anonymous volatile-ttl noeviction :4",
		"app add x --framework lara":     "laravel :4",
		"cluster remove ":                "one two :4",
		"whoami -o ":                     "json table :4",
		"restore x --sessions ":          "keep drop :4",
		"restore ":                       ":0",
		"server --log-format ":           "json text :4",
	} {
		if got := x.complete(line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

func TestCompletion_NeverLogsIn(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.environ = append(x.environ, "HYDRASTORE_USER=ada", "HYDRASTORE_PASSWORD="+password)
	if got := x.complete("user show "); got != ":4" {
		t.Errorf("got %q, want no names", got)
	}
	x.wantRequests("")
}

func TestCompletion_GivesUpOnASilentCluster(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(silent.Close)
	if got := x.complete("user show --timeout 1h --address " + silent.Listener.Addr().String() + " "); got != ":4" {
		t.Errorf("got %q, want no names", got)
	}
}
