package appdb

import (
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Most writes of a session overwrite it, renew it or delete it. A transaction that consists of one such command is
// opaque: it works on the stored forms, and decodes nothing.

// opaqueValue is the value of a session key in an opaque transaction.
type opaqueValue struct {
	valueType   keyspace.Type
	originalLen int
	stored      compress.Value // may alias the state; nil if the transaction does not need it
}

func newOpaqueValue(v compress.Value) *opaqueValue {
	return &opaqueValue{valueType: blobValueType(v.Tag()), originalLen: v.OriginalLen(), stored: v}
}

// Type implements keyspace.Value.
func (v *opaqueValue) Type() keyspace.Type { return v.valueType }

// Size implements keyspace.Value.
func (v *opaqueValue) Size() int { return v.originalLen }

// Elements implements keyspace.Value. No command of an opaque transaction calls it.
func (v *opaqueValue) Elements() iter.Seq[string] { return slices.Values([]string(nil)) }

// storedValueArgument has the index of the argument that OwnerHint.StoredValue can replace, by command.
var storedValueArgument = map[string]int{"set": 1, "setex": 2, "psetex": 2}

// EncodeStoredValue moves the value of a transaction that only overwrites a session key with a string into the stored
// form, so that no replica encodes it. It leaves other transactions as they are. args are those of the first operation.
func EncodeStoredValue(tx *fsmpb.Transaction, args []string) {
	if !isSingleCommand(tx) || len(tx.Operations[0].Hints) != 1 {
		return
	}
	op := tx.Operations[0]
	index, isSet := storedValueArgument[op.Name]
	if command := keyspace.Lookup(op.Name); !isSet || command.CheckArity(args) != nil || !command.Unconditional(args) {
		return
	}
	op.Hints[0].StoredValue = storedForm(keyspace.String(args[index]), op.Hints[0].Unreadable)
	op.Args[index] = nil
}

// isSingleCommand reports whether a transaction is one command of a client, without WATCH.
func isSingleCommand(tx *fsmpb.Transaction) bool {
	return len(tx.Operations) == 1 && !tx.Operations[0].InScript && !hasScripts(tx) && len(tx.Watches) == 0
}

// storedValueOf returns what EncodeStoredValue has put into a transaction, or nil.
func storedValueOf(tx *fsmpb.Transaction) compress.Value {
	if !isSingleCommand(tx) || len(tx.Operations[0].Hints) != 1 {
		return nil
	}
	if _, isSet := storedValueArgument[tx.Operations[0].Name]; !isSet {
		return nil
	}
	return tx.Operations[0].Hints[0].StoredValue
}

func isOpaque(tx *fsmpb.Transaction) bool {
	if !isSingleCommand(tx) {
		return false
	}
	command := keyspace.Lookup(tx.Operations[0].Name)
	hasOpaqueCommand := command != nil && command.Flags&keyspace.Opaque != 0
	return hasOpaqueCommand || len(storedValueOf(tx)) > 0
}

// loadOpaque returns the value of a session without decoding it.
func (o *overlay) loadOpaque(s Session) *opaqueValue {
	v := newOpaqueValue(s.Value)
	switch {
	case o.lock == nil:
	case len(storedValueOf(o.tx)) == len(s.Value): // the dry run compares them, after it has released the lock
		o.charge(keyspace.CopyCost(len(s.Value)))
		v.stored = slices.Clone(s.Value)
	default:
		v.stored = nil
	}
	return v
}

// hintedValue returns the value that a hint's StoredValue stands for. It fails the transaction if that is misplaced.
func (o *overlay) hintedValue(k *txKey, hint *fsmpb.OwnerHint) keyspace.Value {
	v := storedValueOf(o.tx)
	becomesSession := k.isSelectable() && !hint.Partial
	if !becomesSession || !v.HasValidHeader() || v.Tag() != blobTag(keyspace.TypeString, hint.Unreadable) {
		o.fail(errMalformedOperation + ": stored_value is no string, or its operation cannot have one")
		return keyspace.String("")
	}
	return newOpaqueValue(v)
}

// reveal returns a value that is not opaque, or nil if that is impossible.
func reveal(v keyspace.Value) keyspace.Value {
	opaque, ok := v.(*opaqueValue)
	if !ok {
		return v
	}
	blob, err := opaque.stored.Decode()
	if err != nil {
		return nil
	}
	return decodeValue(blob)
}

// OverwriteWork returns the work of a transaction that only overwrites a key with a string, without a dry run. It
// returns false for any other transaction, and if replicas would have to encode the value of a session key.
func OverwriteWork(tx *fsmpb.Transaction) (keyspace.Work, bool) {
	if !isSingleCommand(tx) {
		return 0, false
	}
	op := tx.Operations[0]
	stored := storedValueOf(tx)
	valueIndex, isSet := storedValueArgument[op.Name]
	if !isSet || (len(op.SessionKeys) > 0 && len(stored) == 0) {
		return 0, false
	}
	options := make([]string, len(op.Args))
	for i, arg := range op.Args {
		if i != valueIndex {
			options[i] = string(arg)
		}
	}
	if command := keyspace.Lookup(op.Name); command.CheckArity(options) != nil || !command.Unconditional(options) {
		return 0, false
	}
	work := transactionCost + argumentsCost(op) + lookupCost + loadCost + replyCost
	if len(stored) == 0 {
		return work + plainCommitCost, true
	}
	return work + sessionLoadCost + sessionCommitCost + 2*keyspace.CopyCost(stored.OriginalLen()), true
}
