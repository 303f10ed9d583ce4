package node

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/node/webhook"
)

// webhookLeaseAdapter acquires the webhook sender's lease under this node's id.
type webhookLeaseAdapter struct{ *Node }

func (l webhookLeaseAdapter) AcquireLease(
	ctx context.Context, name string, d time.Duration, note []byte,
) (bool, []byte, error) {
	return l.Services.AcquireLease(ctx, l.NodeID(), name, d, note)
}

// openWebhook creates the sender, if a receiver is configured.
func (n *Node) openWebhook() {
	if c := n.config.Webhook; c.URL != "" {
		c.Logger = n.logger
		n.webhook = webhook.New(c, webhookLeaseAdapter{n})
	}
}

func (n *Node) collectWebhookMetrics(out metric.SampleWriter) {
	m := n.webhook.Metrics()
	const requests = "Events sent to the webhook's receiver by this node: delivered, failed (and sent again)."
	out.Counter("webhook_requests_total", requests, float64(m.Delivered), "outcome", "delivered")
	out.Counter("webhook_requests_total", requests, float64(m.Failed), "outcome", "failed")
	out.Counter("webhook_replaced_events_total",
		"Events that the webhook's receiver kept rejecting, and for which this node sent a reset.", float64(m.Replaced))
	out.Gauge("webhook_failing_seconds",
		"How long the webhook's receiver has been failing to accept the next event; 0 when it is healthy.",
		m.Failing.Seconds())
	out.Gauge("webhook_lag_seconds",
		"Age of the event that this node is sending to the webhook's receiver; 0 if there is none.",
		m.Lag.Seconds())
}
