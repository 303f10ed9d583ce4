package redis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// metric returns the counter or gauge with these label values, in the order of their names, or -1 if there is none.
func (h *fixture) metric(name string, labels ...string) float64 {
	families, _ := h.metrics.Gather()
	for _, f := range families {
		for _, m := range f.Metric {
			var values []string
			for _, l := range m.Label {
				values = append(values, l.GetValue())
			}
			if f.GetName() == name && slices.Equal(values, labels) {
				return m.Counter.GetValue() + m.Gauge.GetValue() // one of them is nil
			}
		}
	}
	return -1
}

// PHP opens a connection for each request, so a busy application often has none.
func TestMetrics_CountLoadOfEachApplicationBeyondItsConnections(t *testing.T) {
	t.Parallel()
	const prefix = "hydrastore_redis_application_"
	h := start(t)
	h.otherApplication().open()
	w := h.open()
	commands, bytes := h.metric(prefix+"commands_total", "shop"), h.metric(prefix+"input_bytes_total", "shop")
	w.play("+OK", "SET k "+strings.Repeat("x", 1000), "SET k v")
	w.Close()
	testutil.Eventually(t, "the end of the connection", func() bool { return h.metric(prefix+"connections", "shop") == 0 })
	if got := h.metric(prefix+"commands_total", "shop") - commands; got != 2 {
		t.Errorf("got %v commands, want 2", got)
	}
	sent := encode("SET", "k", strings.Repeat("x", 1000)) + encode("SET", "k", "v")
	if got := h.metric(prefix+"input_bytes_total", "shop") - bytes; got != float64(len(sent)) {
		t.Errorf("got %v bytes, want %d", got, len(sent))
	}
	shop, blog := h.metric(prefix+"batch_seconds_total", "shop"), h.metric(prefix+"batch_seconds_total", "blog")
	if shop <= 0 || blog != 0 {
		t.Errorf("got %v s for the shop and %v s for the idle blog", shop, blog)
	}
}
