package kv

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// The kinds of long computations. They take turns within an application's processors.
const (
	computesScript = "script"
	computesDryRun = "dry run"
	computesEncode = "encode"
	computesDecode = "decode"
	computesReport = "report"
)

// newProcessors returns the limit on an application's long computations: half of the processors, and at least one.
//
// Most kinds also have a pool of slots for all applications, which bounds its memory. Go's scheduler has no priorities,
// so an application that filled its part of every pool would leave apply a fraction of a processor.
//
// A script or an encoding can decode. To avoid a deadlock, a request therefore acquires in this order: a slot for
// scripts, expensive commands or owners, a processor, a slot for decoding or reports.
func newProcessors() *fairqueue.Semaphore {
	slots := max(1, runtime.GOMAXPROCS(0)/2)
	return fairqueue.NewFlowLimit(slots, "long computations of this application").WithTimeSlices()
}

// AcquireProcessor implements contract.Keyspace.
func (k *authenticatedApp) AcquireProcessor(ctx context.Context) (release func(), err error) {
	return k.service.processors.AcquireAsMember(ctx, k.name, computesReport)
}
