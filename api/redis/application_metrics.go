package redis

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// applicationCollector reports the load of each application that has connected since the server's start, and the
// resources that it holds.
type applicationCollector struct {
	server *Server

	connections, bufferBytes           *prometheus.Desc
	commands, inputBytes, batchSeconds *prometheus.Desc
}

func newApplicationCollector(s *Server) applicationCollector {
	describe := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("hydrastore_redis_application_"+name, help, []string{"application"}, nil)
	}
	return applicationCollector{
		server:      s,
		connections: describe("connections", "Authenticated connections of an application."),
		bufferBytes: describe("buffer_bytes", "The part of hydrastore_redis_buffer_bytes that an application holds."),
		commands:    describe("commands_total", "Commands of an application."),
		inputBytes:  describe("input_bytes_total", "Bytes received from an application after its authentication."),
		batchSeconds: describe("batch_seconds_total",
			"Time for which an application's commands ran or waited in queues; a pipeline counts once."),
	}
}

// Describe implements prometheus.Collector.
func (c applicationCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.connections
	out <- c.bufferBytes
	out <- c.commands
	out <- c.inputBytes
	out <- c.batchSeconds
}

// Collect implements prometheus.Collector.
func (c applicationCollector) Collect(out chan<- prometheus.Metric) {
	connections := c.server.shares.counts()
	for _, app := range c.server.applicationStates() {
		report := func(d *prometheus.Desc, t prometheus.ValueType, value float64) {
			out <- prometheus.MustNewConstMetric(d, t, value, app.name)
		}
		report(c.connections, prometheus.GaugeValue, float64(connections[app.name]))
		report(c.bufferBytes, prometheus.GaugeValue, float64(c.server.budget.heldBy(app)))
		report(c.commands, prometheus.CounterValue, float64(app.commands.Load()))
		report(c.inputBytes, prometheus.CounterValue, float64(app.inputBytes.Load()))
		report(c.batchSeconds, prometheus.CounterValue, time.Duration(app.batchNanoseconds.Load()).Seconds())
	}
}
