package node

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/node/webhook"
)

// leases lets the webhook's sender ask for its lease in this node's name.
type leases struct{ *Node }

func (l leases) Lease(ctx context.Context, name string, d time.Duration, note []byte) (bool, []byte, error) {
	return l.service.Lease(ctx, l.NodeID(), name, d, note)
}

// openWebhook makes the sender, if there is a receiver.
func (n *Node) openWebhook() {
	if c := n.config.Webhook; c.URL != "" {
		c.Logger = n.logger
		n.webhook = webhook.New(c, leases{n})
	}
}

func (n *Node) collectWebhook(out metric.Scrape) {
	m := n.webhook.Metrics()
	const requests = "Events sent to the webhook's receiver by this node: delivered, failed (and sent again)."
	out.Counter("webhook_requests_total", requests, float64(m.Delivered), "outcome", "delivered")
	out.Counter("webhook_requests_total", requests, float64(m.Failed), "outcome", "failed")
	out.Gauge("webhook_failing_seconds",
		"For how long the webhook's receiver has not taken the next event; 0 when it does.", m.Failing.Seconds())
}
