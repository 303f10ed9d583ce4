package kv

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/memstats"
)

// The kinds of long computations. They take turns within an application's processors.
const (
	computesScript = "script"
	computesDryRun = "dry run"
	computesEncode = "encode"
	computesDecode = "decode"
	computesReport = "report"
)

// longComputations names the work of processors in errors.
const longComputations = "long computations of this application"

// processors limits an application's long computations to half of the processors, and at least one.
//
// Most kinds also have a pool of slots for all applications, which bounds its memory. Go's scheduler has no priorities,
// so an application that filled its part of every pool would leave apply a fraction of a processor.
//
// A script or an encoding can decode. To avoid a deadlock, a request therefore acquires in this order: a slot for
// scripts, expensive commands or owners, a processor, a slot for decoding or reports.
type processors struct {
	slots *fairqueue.Semaphore
	pacer *allocationPacer
}

func newProcessors(readHeap func() memstats.Stats) processors {
	slots := max(1, runtime.GOMAXPROCS(0)/2)
	return processors{
		slots: fairqueue.NewFlowLimit(slots, longComputations).WithTimeSlices(), pacer: newAllocationPacer(readHeap),
	}
}

// acquire waits until flow may start a long computation of a kind, or returns session.CodeOverloaded. The caller must
// call release once.
func (p processors) acquire(ctx context.Context, flow, kind string) (release func(), err error) {
	releaseSlot, err := p.slots.AcquireAsMember(ctx, flow, kind)
	if err != nil {
		return nil, err
	}
	end, err := p.pacer.begin(ctx, flow)
	if err != nil {
		releaseSlot()
		return nil, err
	}
	return func() {
		end()
		releaseSlot()
	}, nil
}

// AcquireProcessor implements contract.Keyspace.
func (k *authenticatedApp) AcquireProcessor(ctx context.Context) (release func(), err error) {
	return k.service.processors.acquire(ctx, k.name, computesReport)
}
