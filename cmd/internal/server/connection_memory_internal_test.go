package server

import (
	"log/slog"
	"testing"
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
		"half full":        {memoryMiB: 1024, dataMiB: 432, wantHTTP: 4096, wantRedisMiB: 384},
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
		m.adjustLimits(port, c.dataMiB<<20)
		if redisMiB := m.maxRedisBytes.Load() >> 20; port.limit != c.wantHTTP || redisMiB != c.wantRedisMiB {
			t.Errorf("%s: got %d HTTP connections and %d MiB for Redis, want %d and %d",
				name, port.limit, redisMiB, c.wantHTTP, c.wantRedisMiB)
		}
	}
}
