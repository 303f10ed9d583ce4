package connlimit_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

func TestFullPort_LargestSubnetLosesRequestsThatAreNotSlowYet(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 100, SlowRequest: time.Hour})
	stream := p.connect("stream", "192.0.2.1")
	stream.SetInUse(true)
	stream.AllowLongUse()
	p.connect("request", "198.51.100.1").SetInUse(true)
	for i := range 18 {
		p.connect(fmt.Sprint("pool ", i), "198.51.100.1")
	}
	for i := range 80 {
		p.connect(fmt.Sprint("flood ", i), "192.0.2.1").SetInUse(true)
	}
	p.connect("first", "203.0.113.1")
	p.connect("second", "203.0.113.1")
	p.wantClosed("flood 0", "flood 1")
	p.connect("repeated", "192.0.2.1")
	p.wantClosed("flood 0", "flood 1", "repeated")
}

func TestFullPort_IdleConnectionsOfManySubnetsDisplaceNoRequest(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 100, SlowRequest: time.Hour})
	ended := p.connect("ended", "192.0.2.1")
	ended.SetInUse(true)
	ended.Close()
	for i := range 50 {
		p.connect(fmt.Sprint("request ", i), "192.0.2.1").SetInUse(true)
	}
	for i := range 51 {
		p.connect(fmt.Sprint("idle ", i), fmt.Sprintf("10.%d.0.1", i))
	}
	p.wantClosed("ended", "idle 0")
}

func TestFullPort_SubnetsWithoutKeyCountAsTheirAllocation(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 140, SlowRequest: time.Hour})
	for i := range 40 {
		pooled := p.connect(fmt.Sprint("pool ", i), "10.0.200.1")
		pooled.SetInUse(true)
		pooled.MarkAuthenticated("shop")
		pooled.SetInUse(false)
	}
	for i := range 100 {
		p.connect(fmt.Sprint("flood ", i), fmt.Sprintf("10.0.%d.1", i)).SetInUse(true)
	}
	p.connect("repeated", "10.0.1.1")
	p.connect("with key", "10.0.200.1")
	p.connect("other allocation", "10.1.0.1")
	p.wantClosed("repeated", "flood 0", "flood 1")
}

func TestFullPort_FloodWithoutKeySparesPoolOfUpToHalf(t *testing.T) {
	t.Parallel()
	for pool, want := range map[int]string{49: "flood 0", 50: "pool 0"} {
		p := newPort(t, connlimit.Limits{Total: 100})
		for i := range pool {
			pooled := p.connect(fmt.Sprint("pool ", i), "198.51.100.1")
			pooled.SetInUse(true)
			pooled.MarkAuthenticated("shop")
			pooled.SetInUse(false)
		}
		for i := range 101 - pool {
			p.connect(fmt.Sprint("flood ", i), fmt.Sprintf("10.%d.0.1", i))
		}
		p.wantClosed(want)
	}
}
