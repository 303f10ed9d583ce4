// Package metric declares the Prometheus metrics of a node. It adds the prefix hydrastore_ to every name.
// docs/monitoring.md lists the metrics.
package metric

import "github.com/prometheus/client_golang/prometheus"

const prefix = "hydrastore_"

// Set collects the metrics that are declared through it, for registration. The zero value is an empty set.
type Set []prometheus.Collector

func add[C prometheus.Collector](s *Set, c C) C {
	*s = append(*s, c)
	return c
}

// Counter declares a counter without labels.
func (s *Set) Counter(name, help string) prometheus.Counter {
	return add(s, prometheus.NewCounter(prometheus.CounterOpts{Name: prefix + name, Help: help}))
}

// CounterVec declares a counter with the given label names.
func (s *Set) CounterVec(name, help string, labels ...string) *prometheus.CounterVec {
	return add(s, prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels))
}

// Gauge declares a gauge without labels.
func (s *Set) Gauge(name, help string) prometheus.Gauge {
	return add(s, prometheus.NewGauge(prometheus.GaugeOpts{Name: prefix + name, Help: help}))
}

// DurationHistogram declares a histogram of durations, with buckets from 50 µs to 6.5 s.
func (s *Set) DurationHistogram(name, help string) prometheus.Histogram {
	return s.histogram(name, help, prometheus.ExponentialBuckets(0.00005, 2, 18))
}

// SizeHistogram declares a histogram of batch sizes, with buckets from 1 to 1,024.
func (s *Set) SizeHistogram(name, help string) prometheus.Histogram {
	return s.histogram(name, help, prometheus.ExponentialBuckets(1, 2, 11))
}

func (s *Set) histogram(name, help string, buckets []float64) prometheus.Histogram {
	return add(s, prometheus.NewHistogram(prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: buckets}))
}

// CollectorFunc is a collector that reports current values. It is called once per scrape, possibly concurrently.
type CollectorFunc func(SampleWriter)

// Describe implements prometheus.Collector. It sends nothing, so the set of series may change between scrapes.
func (CollectorFunc) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (f CollectorFunc) Collect(out chan<- prometheus.Metric) { f(out) }

// SampleWriter receives the samples of a CollectorFunc. Its methods take labels as alternating names and values.
type SampleWriter chan<- prometheus.Metric

// Gauge reports one sample of a gauge.
func (s SampleWriter) Gauge(name, help string, value float64, labels ...string) {
	s.sample(prometheus.GaugeValue, name, help, value, labels)
}

// Counter reports one sample of a counter.
func (s SampleWriter) Counter(name, help string, value float64, labels ...string) {
	s.sample(prometheus.CounterValue, name, help, value, labels)
}

func (s SampleWriter) sample(kind prometheus.ValueType, name, help string, value float64, pairs []string) {
	labels := prometheus.Labels{}
	for i := 0; i+1 < len(pairs); i += 2 {
		labels[pairs[i]] = pairs[i+1]
	}
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(prefix+name, help, nil, labels), kind, value)
}

// InitSeries creates the series of a single-label counter at 0. A series that first appears at 1 would hide that event
// from an alert on its increase.
func InitSeries(c *prometheus.CounterVec, values ...string) {
	for _, v := range values {
		c.WithLabelValues(v)
	}
}
