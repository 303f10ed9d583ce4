package server_test

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

var update = flag.Bool("update", false, "write the generated parts of docs/configuration.md")

const configurationPage = "../../../docs/configuration.md"

// TestConfigurationPage checks the documented settings, defaults and limits against the code.
func TestConfigurationPage(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(configurationPage)
	if err != nil {
		t.Fatal(err)
	}
	want := replacePart(t, string(text), "settings", config.MarkdownReference())
	want = replacePart(t, want, "limits", limitsTable())
	if *update {
		if err := os.WriteFile(configurationPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if string(text) != want {
		t.Errorf(
			"docs/configuration.md is not what the code does; run: go test ./cmd/internal/server -run TestConfigurationPage "+
				"-update\n%s",
			firstDifference(string(text), want),
		)
	}
}

// replacePart replaces the text between the marker comments of a generated section.
func replacePart(t *testing.T, page, name, content string) string {
	t.Helper()
	_, after, found := strings.Cut(page, "<!-- "+name+":")
	begin, _, closed := strings.Cut(after, "-->\n")
	_, rest, ended := strings.Cut(after, "<!-- end of "+name+" -->")
	if !found || !closed || !ended {
		t.Fatalf("the page has no part %s", name)
	}
	before, _, _ := strings.Cut(page, "<!-- "+name+":")
	return before + "<!-- " + name + ":" + begin + "-->\n" + content + "<!-- end of " + name + " -->" + rest
}

func firstDifference(got, want string) string {
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range a {
		if i >= len(b) || a[i] != b[i] {
			return fmt.Sprintf("line %d:\n got %s\nwant %s", i+1, a[i], strings.Join(b[min(i, len(b)):min(i+1, len(b))], ""))
		}
	}
	return "the page is too short"
}

// The defaults in the settings table match the node's.
func TestThrottle_DocumentedDefaults(t *testing.T) {
	t.Parallel()
	d := auth.DefaultLoginThrottle()
	want := map[string]string{
		"throttle.window": "5m", "throttle.per_user": fmt.Sprint(d.PerUser),
		"throttle.per_address": fmt.Sprint(d.PerAddress), "throttle.per_node": fmt.Sprint(d.PerNode),
		"throttle.per_account": fmt.Sprint(d.PerAccount),
	}
	if d.Window != 5*time.Minute {
		t.Errorf("window %v", d.Window)
	}
	for _, s := range config.Settings() {
		if w, ours := want[s.Key]; ours && s.Default != w {
			t.Errorf("%s: the table has %s, the node %s", s.Key, s.Default, w)
		}
	}
}

func limitsTable() string {
	a, n := api.DefaultConfig(), node.DefaultLimits()
	rows := []struct{ what, limit string }{
		{"Request body; without a key or in a non-REST protocol; over the operator socket",
			size(int(a.MaxBodyBytes)) + "; " + size(int(a.MaxKeylessBodyBytes)) + "; " +
				size(int(a.MaxOperatorBodyBytes))},
		{"Total size of HTTP requests and responses above 16 KiB on a node",
			size(int(a.MaxHeldBytes)) + "; the slowest clients are disconnected first"},
		{"Event subscribers per node", thousands(n.Subscribers)},
		{"Request line and headers", size(a.MaxHeaderBytes)},
		{"Read timeout for the headers, for the whole request", fmt.Sprintf("%v, %v", a.ReadHeaderTimeout, a.ReadTimeout)},
		{"Idle timeout of a keep-alive connection", a.IdleTimeout.String()},
		{"User name, after trimming, NFKC and case folding", size(session.MaxUserNameBytes)},
		{"Password", fmt.Sprintf("%d characters to %s", session.MinPasswordRunes, size(session.MaxPasswordBytes))},
		{
			"Policy name; policies; policies of one user",
			fmt.Sprintf("%s; %d; %d", size(session.MaxPolicyNameBytes), contract.MaxPolicies, contract.MaxPoliciesPerUser),
		},
		{"Users, with or without an account", thousands(contract.MaxUsers)},
		{"Sites of one service", strconv.Itoa(contract.MaxSitesPerUser)},
		{
			"Highest session limit per user or address; in total",
			fmt.Sprintf("%s; %s", thousands(contract.MaxSessionsPerOwner), thousands(contract.MaxSessions)),
		},
		{
			"Any timeout of a policy",
			fmt.Sprintf("%v to %s days", contract.MinIdleTimeout, thousands(int(contract.MaxTimeout/(24*time.Hour)))),
		},
		{
			"Superseded keys remembered per session; rotation grace period",
			fmt.Sprintf("%d; %v", contract.MaxRetiredKeys, contract.MaxRotateGrace),
		},
		{"Session key, in the longest format", size(session.MaxKeyBytes)},
		{"User agent", size(contract.MaxUserAgentBytes)},
		{
			"Attributes of a session",
			fmt.Sprintf(
				"%d, in all %s; `limits.total_attributes` raises that to %s",
				session.MaxAttributes,
				size(contract.DefaultAttributesBytes),
				size(contract.MaxAttributesBytes),
			),
		},
		{
			"Name, value, nesting of an attribute",
			fmt.Sprintf(
				"%s, %s, %d levels; `limits.attribute_value` raises the value to %s",
				size(
					session.MaxAttributeNameBytes,
				),
				size(contract.DefaultAttributeBytes),
				contract.MaxAttributeDepth,
				size(contract.MaxAttributeBytes),
			),
		},
		{"Attributes under `attributes: local`, in the memory of a node", size(n.LocalAttributeBytes)},
		{"Value of a sealed attribute", fmt.Sprintf("%d bytes less", contract.SealOverheadBytes)},
		{
			"Passphrase; previous passphrases",
			fmt.Sprintf(
				"%s to %s; %d",
				size(contract.MinPassphraseBytes),
				size(session.MaxPasswordBytes),
				contract.MaxSealKeys-1,
			),
		},
		{
			"Preferences of a user",
			fmt.Sprintf(
				"as attributes of a session: %d, in all %s",
				session.MaxAttributes,
				size(contract.DefaultAttributesBytes),
			),
		},
		{
			"FairCom: a setting of a session, its description; `requestId`",
			fmt.Sprintf(
				"%s, %s; %s",
				size(faircom.MaxSettingBytes),
				size(faircom.MaxDescriptionBytes),
				size(faircom.MaxRequestIDBytes),
			),
		},
		{
			"FairCom: tokens in a request; sessions in a response",
			fmt.Sprintf("%d; %s", faircom.MaxTokensDescribed, thousands(faircom.MaxSessionsListed)),
		},
		{"NetX: parameters, `id` of a request", fmt.Sprintf("%d, %s", netx.MaxParams, size(netx.MaxIDBytes))},
		{
			"Applications; name; session patterns per application, pattern length",
			fmt.Sprintf("%s; %s; %d, %s", thousands(contract.MaxApplications), size(contract.MaxApplicationNameBytes),
				contract.MaxPatterns, size(contract.MaxPatternBytes)),
		},
		{
			"A string, an element of a collection, or a session of an application",
			size(contract.DefaultApplicationValueBytes) + "; `limits.application_value` lowers that",
		},
		{
			"Tombstones of applications' sessions, in the cluster",
			fmt.Sprintf("%s, for %v", thousands(contract.MaxTombstones), contract.TombstoneLifetime),
		},
		{
			"`Idempotency-Key`",
			fmt.Sprintf(
				"%s, remembered for %v, at most %s of them; fewer with a memory budget below 672 MiB",
				size(session.MaxIdempotencyKeyBytes),
				contract.IdempotencyLifetime,
				thousands(contract.MaxIdempotencyRecords),
			),
		},
		{"Page of a list", fmt.Sprintf("%d, at most %s", session.DefaultPageSize, thousands(session.MaxPageSize))},
		{"Failed login counters, in the cluster", thousands(contract.MaxAttemptCounters) + "; the oldest is evicted"},
		{
			"Networks with a past login, in the cluster",
			fmt.Sprintf("%s, or fewer with a memory budget below 672 MiB, remembered for %.0f days; the oldest is evicted",
				thousands(contract.MaxKnownNetworks), contract.KnownNetworkLifetime.Hours()/24),
		},
		{
			"Lifetime of a login challenge; remembered used challenges",
			fmt.Sprintf("%.0f s, %s in the cluster; beyond that, challenge logins fail with `overloaded`",
				contract.ChallengeLifetime.Seconds(), thousands(contract.MaxUsedChallenges)),
		},
		{"LiveJournal's protocol: arguments of a request", thousands(livejournal.MaxArguments)},
		{"Sessions that one request revokes by number", thousands(session.MaxSessionNumbers)},
		{"Queued writes per node", thousands(n.QueueCommands)},
		{"Pending touches per node, half for one caller; further ones are synchronous", thousands(n.PendingTouches)},
		{"Commands, bytes in a batch", fmt.Sprintf("%s, %s", thousands(n.BatchCommands), size(n.BatchBytes))},
		{
			"Batches in flight per node; queued at the leader",
			fmt.Sprintf("%d; %s", n.BatchesInFlight, thousands(n.InboxBatches)),
		},
		{"Queued audit lines", thousands(audit.DefaultQueueLines)},
		{
			"Failed logins per node that are logged individually; the rest are summed once a second",
			fmt.Sprintf("%d a second, %d at once", contract.LoginFailuresPerSecond, contract.LoginFailuresBurst),
		},
		{"Configuration file", size(config.MaxFileBytes)},
	}
	var out strings.Builder
	out.WriteString("| Item | Limit |\n| --- | --- |\n")
	for _, r := range rows {
		fmt.Fprintf(&out, "| %s | %s |\n", r.what, r.limit)
	}
	return out.String()
}

func size(bytes int) string {
	switch {
	case bytes >= 1<<20 && bytes%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", bytes>>20)
	case bytes >= 1<<10 && bytes%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", bytes>>10)
	}
	return fmt.Sprintf("%d bytes", bytes)
}

func thousands(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
