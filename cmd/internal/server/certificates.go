package server

import (
	"crypto/tls"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// certificateCollector exports the expiry of the node's certificates. Renewed files take effect immediately, so it
// reads them on every scrape.
type certificateCollector struct {
	expiry *prometheus.Desc
	files  map[string][2]string // certificate and key, by listener
}

func newCertificateCollector(c config.Config) *certificateCollector {
	files := map[string][2]string{"api": {c.API.TLSCertFile, c.API.TLSKeyFile}, "peer": {}}
	if peer := c.Cluster.TLS; peer != nil {
		files["peer"] = [2]string{peer.Cert, peer.Key}
	}
	return &certificateCollector{
		expiry: prometheus.NewDesc("hydrastore_certificate_expiry_timestamp_seconds",
			"Expiry time of a certificate of this node, in seconds since the Unix epoch; +Inf if there is none.",
			[]string{"listener"}, nil),
		files: files,
	}
}

// certificateExpiry returns a certificate's expiry in Unix seconds. An unreadable certificate counts as expired.
func certificateExpiry(cert, key string) float64 {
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
func (c *certificateCollector) Describe(out chan<- *prometheus.Desc) { out <- c.expiry }

// Collect implements prometheus.Collector.
func (c *certificateCollector) Collect(out chan<- prometheus.Metric) {
	for listener, f := range c.files {
		out <- prometheus.MustNewConstMetric(c.expiry, prometheus.GaugeValue, certificateExpiry(f[0], f[1]), listener)
	}
}
