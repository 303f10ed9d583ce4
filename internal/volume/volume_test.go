package volume_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/volume"
)

func TestRead_LeavesHungAccessesAndLimitsThem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slots, recovered := volume.NewSlots(2), make(chan struct{})
		read := func() (string, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return volume.Read(ctx, slots, func() (string, error) {
				<-recovered
				return "content", nil
			})
		}
		for _, want := range []error{context.DeadlineExceeded, context.DeadlineExceeded, volume.ErrBusy} {
			if _, err := read(); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		close(recovered)
		synctest.Wait()
		if got, err := read(); got != "content" || err != nil {
			t.Errorf("after the hang: got %q and %v", got, err)
		}
	})
}

type hungGauge struct {
	prometheus.Gauge
	recovered <-chan struct{}
}

func (g hungGauge) Collect(out chan<- prometheus.Metric) {
	<-g.recovered
	g.Gauge.Collect(out)
}

func TestCollector_OmitsOnlyMetricsOfHungVolume(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		recovered := make(chan struct{})
		ofFiles := hungGauge{prometheus.NewGauge(prometheus.GaugeOpts{Name: "of_files"}), recovered}
		registry := prometheus.NewRegistry()
		registry.MustRegister(volume.Collector(ofFiles), prometheus.NewGauge(prometheus.GaugeOpts{Name: "other"}))
		for range 10 {
			if got, err := registry.Gather(); err != nil || len(got) != 1 || got[0].GetName() != "other" {
				t.Errorf("got %v and %v, want only the other metric", got, err)
			}
		}
		close(recovered)
		synctest.Wait()
		if got, err := registry.Gather(); err != nil || len(got) != 2 {
			t.Errorf("after the hang: got %v and %v, want both metrics", got, err)
		}
	})
}
