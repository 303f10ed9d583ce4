package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Limits that apply enforces. They are part of the log format. See docs/adr/0130-work-limits.md.
const (
	// MaxWork bounds a transaction without scripts. It is the least that admits a transaction
	// with 8 MiB of values, and the removal of a range from a sorted set of a million members.
	MaxWork keyspace.Work = 25_000_000
	// MaxScriptWork bounds a transaction with scripts, and a Transact command. Users cannot split the scripts of their
	// libraries: one of BullMQ 6 moves 1,000 jobs with five commands each, which takes about 30,000,000.
	MaxScriptWork = 3 * MaxWork
	// MaxPipelineWork is the work after which the rest of a pipeline is left for another call.
	MaxPipelineWork keyspace.Work = 1_000_000
	// maxEvictionWork is what a transaction may spend on evictions, in addition to MaxWork.
	maxEvictionWork = MaxWork / 2
	// maxMemoryBytes bounds what a transaction reads, allocates and returns.
	maxMemoryBytes = 32 << 20
)

// MaxWorkOf returns the limit of a transaction in the log.
func MaxWorkOf(tx *fsmpb.Transaction) keyspace.Work {
	if hasScripts(tx) {
		return MaxScriptWork
	}
	return MaxWork
}

func hasScripts(tx *fsmpb.Transaction) bool { return tx.NowMs != 0 }

// Limits of the runs at one node.
const (
	// maxQuickWork bounds a dry run that holds the state's lock throughout.
	maxQuickWork keyspace.Work = 250_000
	// maxPreloadWork bounds how long a run that computes without the lock holds it to load its keys.
	maxPreloadWork keyspace.Work = 5_000_000
	// maxReadWork bounds a read that computes without the lock.
	maxReadWork keyspace.Work = 2_000_000_000
)

// The costs of a transaction beyond those of its commands.
const (
	transactionCost   keyspace.Work = 1000
	operationCost     keyspace.Work = 500
	argumentCost      keyspace.Work = 150 // decode it from the log, copy it, and compare it with options
	replyCost         keyspace.Work = 200 // of an element: convert it to a result, or hash it
	digestByteCost    keyspace.Work = 1   // SHA-256, with the processor's instructions for it
	lookupCost        keyspace.Work = 200 // hash a key's name, and find it among those of the transaction
	loadCost          keyspace.Work = 1500
	sessionLoadCost   keyspace.Work = 1000 // in addition to loadCost
	scanCost          keyspace.Work = 300  // examine a plain key
	sessionScanCost   keyspace.Work = 600
	stepCost          keyspace.Work = 10 // pass an entry of a slice
	eventCost         keyspace.Work = 2000
	plainCommitCost   keyspace.Work = 2500
	sessionCommitCost keyspace.Work = 6000 // create, update or remove a session
	compressByteCost  keyspace.Work = 4    // also to decompress
	searchByteCost    keyspace.Work = 12   // in addition, to compress text that is full of short matches
)

// applicationVisitCost is for each application that a write examines while the budget is full. It is an estimate.
const applicationVisitCost keyspace.Work = 70

// freeSearchBytes of each session have no searchByteCost, so that a batch of 1,000 ordinary sessions fits into MaxWork.
const freeSearchBytes = 1 << 10

// ErrTooMuchWork rejects a transaction that exceeds MaxWorkOf it, or a read that exceeds maxReadWork.
const ErrTooMuchWork keyspace.Error = keyspace.CodeTooLarge +
	" the command or transaction would take too long; split it into smaller ones"

const errTooMuchMemory keyspace.Error = keyspace.CodeTooLarge +
	" the command or transaction processes more than 32 MiB; split it, or use SCAN"

// Charge implements keyspace.Tx. The step that exceeds the limit may differ between replicas, so it counts only up to
// the limit.
func (o *overlay) Charge(work keyspace.Work) error {
	if o.err != nil {
		return o.err
	}
	o.work += work
	if o.work > o.maxWork {
		o.work = o.maxWork
		o.fail(ErrTooMuchWork)
	}
	if o.lock != nil {
		o.fail(o.lock.check(o.work))
		o.fail(o.checkHold())
	}
	if o.work > maxLockedApplyWork {
		o.writeLock.release()
	}
	return o.err
}

// charge is Charge for callers that need not stop at once. The error rejects the transaction.
func (o *overlay) charge(work keyspace.Work) { _ = o.Charge(work) }

// Reserve implements keyspace.Tx.
func (o *overlay) Reserve(bytes int) error {
	if o.err != nil {
		return o.err
	}
	o.memoryBytes += bytes
	if o.memoryBytes > maxMemoryBytes {
		o.fail(errTooMuchMemory)
	}
	return o.err
}

// argumentsCost includes the copy that a command stores.
func argumentsCost(op *fsmpb.Operation) keyspace.Work {
	work := operationCost + keyspace.Work(len(op.Args)+len(op.SessionKeys)+len(op.Hints))*argumentCost
	for _, arg := range op.Args {
		work += 2 * keyspace.CopyCost(len(arg))
	}
	for _, hint := range op.Hints {
		work += keyspace.CopyCost(len(hint.StoredValue))
	}
	return work
}

// chargeReply accounts for a reply, which apply copies or hashes.
func (o *overlay) chargeReply(r keyspace.Reply) {
	if o.Reserve(keyspace.ElementBytes+len(r.Str)) != nil {
		return
	}
	o.charge(replyCost + keyspace.Work(len(r.Str))*digestByteCost)
	for _, element := range r.Elems {
		o.chargeReply(element)
	}
}

// chargeCommit accounts for the commit of the writes so far, except for evictions.
func (o *overlay) chargeCommit() {
	for _, k := range o.keys {
		if k.dirty {
			o.charge(k.commitCost())
		}
	}
}

func (k *txKey) commitCost() (work keyspace.Work) {
	if k.session != nil && !k.keepsSession() {
		work += sessionCommitCost // it is removed
	}
	if !k.storesSession() {
		return work + plainCommitCost + keyspace.CopyCost(len(k.name)) + keyspace.PackCost(k.Value)
	}
	work += sessionCommitCost + keyspace.CopyCost(len(k.name))
	if _, isOpaque := k.Value.(*opaqueValue); isOpaque {
		return work + 2*keyspace.CopyCost(k.Value.Size())
	}
	return work + encodingCost(k.Value)
}

// encodingCost includes the cost of decoding, so that no session grows until it is too expensive to read.
func encodingCost(v keyspace.Value) keyspace.Work {
	work := valueCost(v.Type(), keyspace.ElementCount(v), v.Size())
	if text, isString := v.(keyspace.String); isString && len(text) >= compress.MaxBytes { // it is not compressed
		return work
	}
	searched := max(0, min(v.Size(), compress.MaxBytes)-freeSearchBytes)
	return work + keyspace.Work(searched)*searchByteCost
}

// valueCost returns the cost of converting between a session's value and its compressed blob.
func valueCost(t keyspace.Type, elements, bytes int) keyspace.Work {
	compression := keyspace.Work(min(bytes, compress.MaxBytes)) * compressByteCost
	return compression + 2*keyspace.CopyCost(bytes) + keyspace.BuildCost(t, elements, bytes)
}
