package volume

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// collectTimeout leaves most of Prometheus' default scrape_timeout of 10 s to the other metrics.
	collectTimeout = 2 * time.Second
	// maxCollections exceeds the number of scrapes that a node runs at once.
	maxCollections = 4
)

// Collector wraps a collector whose Collect method reads files. A scrape omits its metrics if that takes more than 2 s.
// It does not cover a prometheus.GaugeFunc, which calls its function later.
func Collector(c prometheus.Collector) prometheus.Collector {
	return boundedCollector{Collector: c, slots: NewSlots(maxCollections)}
}

type boundedCollector struct {
	prometheus.Collector
	slots *Slots
}

// Collect implements prometheus.Collector.
func (c boundedCollector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	metrics, _ := Read(ctx, c.slots, c.collectAll) // a reported error would fail the whole scrape
	for _, m := range metrics {
		out <- m
	}
}

func (c boundedCollector) collectAll() (metrics []prometheus.Metric, _ error) {
	collected := make(chan prometheus.Metric)
	go func() {
		defer close(collected)
		c.Collector.Collect(collected)
	}()
	for m := range collected {
		metrics = append(metrics, m)
	}
	return metrics, nil
}
