package server

import (
	"log/slog"
	"math"
	"testing"

	"github.com/hydrastore/hydrastore/internal/memstats"
)

// fakeHTTPPort remembers its limit.
type fakeHTTPPort struct{ open, limit int }

func (p *fakeHTTPPort) OpenConnections() int       { return p.open }
func (p *fakeHTTPPort) LimitConnections(total int) { p.limit = total }

func TestConnectionMemory_PortsShareRoomBesideData(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		memoryMiB, dataMiB, redisMiB int64
		isPlain                      bool
		openHTTP                     int

		wantHTTP     int
		wantRedisMiB int64
	}{
		"half full":        {memoryMiB: 1024, dataMiB: 432, wantHTTP: 4096, wantRedisMiB: 320},
		"full":             {memoryMiB: 1024, dataMiB: 672, wantHTTP: 1706, wantRedisMiB: 160},
		"beyond its limit": {memoryMiB: 1024, dataMiB: 2000, wantHTTP: 1706, wantRedisMiB: 160},
		"without TLS":      {memoryMiB: 1024, dataMiB: 672, isPlain: true, wantHTTP: 2048, wantRedisMiB: 160},
		"both in use":      {memoryMiB: 1024, dataMiB: 672, redisMiB: 64, openHTTP: 320, wantHTTP: 1024, wantRedisMiB: 130},
		"both flooded":     {memoryMiB: 1024, dataMiB: 672, redisMiB: 160, openHTTP: 1706, wantHTTP: 853, wantRedisMiB: 80},
		"smallest node":    {memoryMiB: 256, dataMiB: 16, wantHTTP: 1024, wantRedisMiB: 96},
		"large and full":   {memoryMiB: 4096, dataMiB: 3360, wantHTTP: 5120, wantRedisMiB: 480},
	} {
		m := newConnectionMemory(nodeMemoryBytes(c.memoryMiB<<20), !c.isPlain, slog.New(slog.DiscardHandler))
		m.redis.Open(nil).Charge(c.redisMiB << 20)
		port := &fakeHTTPPort{open: c.openHTTP}
		m.adjustLimits(port, c.dataMiB<<20, memstats.Stats{GCCycles: 1, LimitBytes: math.MaxInt64})
		if redisMiB := m.maxRedisBytes.Load() >> 20; port.limit != c.wantHTTP || redisMiB != c.wantRedisMiB {
			t.Errorf("%s: got %d HTTP connections and %d MiB for Redis, want %d and %d",
				name, port.limit, redisMiB, c.wantHTTP, c.wantRedisMiB)
		}
	}
}

func TestConnectionMemory_RoomShrinksWithSpareMemory(t *testing.T) {
	t.Parallel()
	const fullBytes = 672 << 20 // which leave 160 MiB
	m := newConnectionMemory(1<<30, true, slog.New(slog.DiscardHandler))
	account := m.redis.Open(nil)
	for _, step := range []struct {
		name                string
		cycles              uint64
		chargeMiB, spareMiB int64
		wantMiB             int64
	}{
		{name: "the rest of the room fits", cycles: 1, chargeMiB: 150, spareMiB: 42, wantMiB: 160},
		{name: "other buffers have grown", cycles: 2, spareMiB: 2, wantMiB: 120},
		{name: "evictions before the next collection", cycles: 2, chargeMiB: -30, spareMiB: 2, wantMiB: 120},
		{name: "far beyond the limit", cycles: 3, spareMiB: -500, wantMiB: 80},
		{name: "the buffers are freed", cycles: 4, spareMiB: 100, wantMiB: 160},
	} {
		account.Charge(step.chargeMiB << 20)
		port := &fakeHTTPPort{}
		m.adjustLimits(port, fullBytes, withSpare(step.cycles, step.spareMiB))
		if got := m.maxRedisBytes.Load() >> 20; got != step.wantMiB {
			t.Errorf("%s: got %d MiB, want %d", step.name, got, step.wantMiB)
		}
		if port.limit < 853 {
			t.Errorf("%s: got %d HTTP connections, want at least those of half the room", step.name, port.limit)
		}
	}
}

// withSpare returns the statistics of a process that is spareMiB below its memory limit.
func withSpare(cycles uint64, spareMiB int64) memstats.Stats {
	const limitBytes = 896 << 20
	liveBytes := limitBytes - spareMiB<<20
	return memstats.Stats{
		GCCycles: cycles, LimitBytes: limitBytes, UsedBytes: liveBytes, ObjectBytes: liveBytes, LiveBytes: liveBytes,
	}
}
