package cli_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/node/nodetest"
)

func TestAppSet_WarnsOfQuotasThatDoNotFit(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	shop := x.addShop()
	x.node.ReportMemory(t, 256<<20)
	nodetest.FillCache(t, x.node, shop, 100_000)
	for line, want := range map[string]string{
		"app set shop --max-memory 1GiB":  "warning: shop gets 12 MiB of 1.0 GiB, because",
		"app set shop --max-memory 64KiB": " of 64 KiB, so its keys can be evicted",
		"app set shop --max-memory 8MiB":  "",
	} {
		if _, got, code := x.run(line); code != 0 || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got exit code %d and %q, want 0 and %q", line, code, got, want)
		}
	}
}
