package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/node/nodetest"
)

func TestRestoreAndMigrate_WarnOfQuotasThatDoNotFit(t *testing.T) {
	t.Parallel()
	x, file := newTerminal(t), filepath.Join(t.TempDir(), "all.backup")
	large, _ := startCluster(t, nil)
	small, _ := startClusterWithMemory(t, 256<<20)
	x.must("app add shop --max-memory 64MiB" + socketOf(large))
	x.must("backup " + file + socketOf(large))
	for _, line := range []string{
		"restore --sessions keep " + file + socketOf(small),
		"migrate --drop-target --from " + large + " --to " + small,
	} {
		const want = "warning: shop gets 12 MiB of 64 MiB"
		if _, got, code := x.run(line); code != 0 || !strings.Contains(got, want) {
			t.Errorf("%s: got exit code %d and %q, want 0 and %q", line, code, got, want)
		}
	}
}

func TestAppSet_WarnsOfQuotasThatDoNotFit(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	shop := x.addShop()
	x.node.ReportMemory(t, 256<<20)
	nodetest.FillCache(t, x.node, shop, 100_000)
	for line, want := range map[string]string{
		"app set shop --max-memory 1GiB":   "warning: shop gets 12 MiB of 1.0 GiB, because",
		"app set shop --max-memory 64KiB":  " of 64 KiB, so its keys can be evicted",
		"app set shop --max-memory 128KiB": " of 96 KiB for plain keys",
		"app set shop --max-memory 8MiB":   "",
	} {
		if _, got, code := x.run(line); code != 0 || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got exit code %d and %q, want 0 and %q", line, code, got, want)
		}
	}
}
