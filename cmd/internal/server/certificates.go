package server

import (
	"crypto/tls"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// certificateCollector shows when the node's certificates end. Renewed ones are in use as soon as their files are
// there, so these are read for each scrape.
type certificateCollector struct {
	ends  *prometheus.Desc
	files map[string][2]string // certificate and key, by listener
}

func newCertificateCollector(c config.Config) *certificateCollector {
	files := map[string][2]string{"api": {c.API.TLSCertFile, c.API.TLSKeyFile}, "peer": {}}
	if peer := c.Cluster.TLS; peer != nil {
		files["peer"] = [2]string{peer.Cert, peer.Key}
	}
	return &certificateCollector{
		ends: prometheus.NewDesc("hydrastore_certificate_expiry_timestamp_seconds",
			"When a certificate of this node ends, in seconds since the Unix epoch; +Inf without one.",
			[]string{"listener"}, nil),
		files: files,
	}
}

// endOf reads when a certificate ends. One that cannot be read counts as ended.
func endOf(cert, key string) float64 {
	if cert == "" {
		return math.Inf(1)
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return 0
	}
	return float64(pair.Leaf.NotAfter.UnixNano()) / float64(time.Second)
}

// Describe implements prometheus.Collector.
func (c *certificateCollector) Describe(out chan<- *prometheus.Desc) { out <- c.ends }

// Collect implements prometheus.Collector.
func (c *certificateCollector) Collect(out chan<- prometheus.Metric) {
	for listener, f := range c.files {
		out <- prometheus.MustNewConstMetric(c.ends, prometheus.GaugeValue, endOf(f[0], f[1]), listener)
	}
}
