package kv

import (
	"context"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/session"
)

// maxTransactionBytes bounds the encoded operations of a transaction.
const maxTransactionBytes = 8<<20 + 256<<10

const errTransactionTooLarge keyspace.Error = keyspace.CodeTooLarge + " the command or transaction exceeds 8 MiB"

// commandEncoder turns commands into operations of the log. It marks the session keys and parses their values, so that
// no profile or parser is part of the log format.
type commandEncoder struct {
	*authenticatedApp
	*sessionKeyClassifier
	loaded  []*fsmpb.LoadedSession
	decoder valueDecoder // required for commands that write values
	bytes   int          // encoded so far
}

func (k *authenticatedApp) newEncoder(loaded []*fsmpb.LoadedSession) (commandEncoder, error) {
	settings := k.service.fsm.AppSettingsByKey(k.hash)
	if err := k.service.core.CheckNotMigrating(); err != nil {
		return commandEncoder{}, err
	}
	if settings == nil {
		return commandEncoder{}, session.ErrUnauthenticated()
	}
	c, err := k.service.classifierOf(settings)
	return commandEncoder{authenticatedApp: k, sessionKeyClassifier: c, loaded: loaded}, err
}

// The cost of encoding is estimated by the bytes that it allocates.
const (
	// argumentBytes covers the overhead of an argument: its slice header, its allocation, and the index of a key.
	argumentBytes = 64
	// watchBytes covers an fsmpb.Watch.
	watchBytes = 128
	// maxQuickEncodeBytes is about one log entry. A larger transaction is a long computation.
	maxQuickEncodeBytes = 256 << 10
)

func encodingCost(t contract.Transaction) (bytes int) {
	for _, w := range t.Watches {
		bytes += watchBytes + len(w.Key)
	}
	for _, c := range t.Commands {
		bytes += argumentBytes // its name
		for _, arg := range c.Args {
			bytes += argumentBytes + len(arg)
		}
	}
	return bytes
}

// encodeBatch encodes one or more leading transactions of a pipeline, or returns the error of the first. That one must
// have no script.
func (e *commandEncoder) encodeBatch(
	ctx context.Context, pipeline []contract.Transaction,
) (batch []*fsmpb.Transaction, _ error) {
	if encodingCost(pipeline[0]) > maxQuickEncodeBytes {
		release, err := e.service.processors.acquire(ctx, e.name, computesEncode)
		if err != nil {
			return nil, err
		}
		defer release()
		e.decoder.hasProcessor = true
	}
	cost := 0
	for _, t := range pipeline[:min(len(pipeline), maxBatchTransactions)] {
		cost += encodingCost(t)
		if len(batch) > 0 && (hasScript(t) || cost > maxQuickEncodeBytes) {
			break
		}
		tx, err := e.encodeTransaction(t)
		if err != nil && len(batch) == 0 {
			return nil, err
		} else if err != nil {
			break
		}
		batch = append(batch, tx)
		if e.bytes > maxBatchBytes || isFlushDBOrFlushAll(t) || isLargeDel(t) {
			break
		}
	}
	return batch, nil
}

// encodeTransactionHeader returns a transaction without its operations.
func (e *commandEncoder) encodeTransactionHeader(t contract.Transaction) (tx *fsmpb.Transaction, err error) {
	tx = &fsmpb.Transaction{Imported: t.Imported, Generation: e.settings.Generation}
	for _, w := range t.Watches {
		tx.Watches = append(tx.Watches,
			&fsmpb.Watch{Db: uint32(w.DB), Key: []byte(w.Key), Token: w.Version, Existed: w.Existed})
	}
	if slices.ContainsFunc(t.Commands, func(c contract.Command) bool {
		command := keyspace.Lookup(c.Name)
		return command == nil || command.Flags&(keyspace.Write|keyspace.Random) != 0
	}) {
		tx.Seed, err = e.service.newRandomSeed()
	}
	e.bytes += tx.SizeVT()
	return tx, err
}

func (e *commandEncoder) encodeTransaction(t contract.Transaction) (*fsmpb.Transaction, error) {
	tx, err := e.encodeTransactionHeader(t)
	tx.Operations = make([]*fsmpb.Operation, len(t.Commands))
	for i := 0; i < len(t.Commands) && err == nil; i++ {
		tx.Operations[i], err = e.encodeOperation(t.Commands[i])
	}
	if err == nil && len(t.Commands) > 0 {
		fsm.EncodeStoredValue(tx, t.Commands[0].Args)
	}
	return tx, err
}

func (e *commandEncoder) encodeOperation(c contract.Command) (*fsmpb.Operation, error) {
	command := keyspace.Lookup(c.Name)
	if command == nil {
		return nil, keyspace.Error(keyspace.CodeUnsupported + " unknown command '" + keyspace.Excerpt(c.Name) + "'")
	}
	op := &fsmpb.Operation{Db: uint32(c.DB), Name: command.Name, Args: make([][]byte, len(c.Args))}
	limit := e.service.config.ApplicationValueBytes
	if c.DB < keyspace.Databases {
		if slices.ContainsFunc(c.Args, func(arg string) bool { return len(arg) > limit }) {
			return nil, fsm.ErrValueTooLarge(limit)
		}
		if err := e.classifyKeys(op, command, c.Args); err != nil {
			return nil, err
		}
	}
	for i, arg := range c.Args {
		op.Args[i] = []byte(arg)
	}
	if err := e.countBytes(op); err != nil {
		return nil, err
	}
	return op, nil
}

// countBytes adds op to the encoded bytes, and returns an error if they exceed the limit of a transaction.
func (e *commandEncoder) countBytes(op *fsmpb.Operation) error {
	const framing = 8 // the tag, the length and in_script
	e.bytes += op.SizeVT() + framing
	if e.bytes > maxTransactionBytes {
		return errTransactionTooLarge
	}
	return nil
}

// classifyKeys adds the session keys and their owners to op. It returns a frameworkDetectedError if a value reveals the
// application's framework.
func (e *commandEncoder) classifyKeys(op *fsmpb.Operation, command *keyspace.Command, args []string) error {
	p := e.Profile()
	for _, i := range command.KeyIndexes(args) {
		_, isSession := e.MatchSessionKey(args[i])
		if isSession {
			op.SessionKeys = append(op.SessionKeys, uint32(i))
		}
		content, written := profile.ContentFromCommand(command.Name, args[i:])
		if written && p == nil {
			if err := e.detectFramework(args[i], content); err != nil {
				return err
			}
		}
		if !written || !isSession {
			continue
		}
		hint, err := e.parseSessionOwner(&e.decoder, content)
		if err != nil {
			return err
		}
		hint.Arg = uint32(i)
		op.Hints = append(op.Hints, hint)
		if p != nil && p.OwnConnection {
			hint.LoadedSeq = e.seqOfPreviouslyReadSession(op.Db, args[i])
		}
	}
	return nil
}

// detectFramework returns a frameworkDetectedError if a key reveals the application's framework.
func (e *commandEncoder) detectFramework(name string, content profile.RedisKeyContent) error {
	var detected *profile.Profile
	classifier := e.sessionKeyClassifier
	err := e.decoder.decode(content, func(c profile.RedisKeyContent) { detected = classifier.DetectProfile(name, c) })
	switch {
	case errors.Is(err, errValueTooComplex): // a smaller value will reveal it
		return nil
	case err != nil || detected == nil:
		return err
	}
	return frameworkDetectedError{e.settings, detected.Name}
}

func (e *commandEncoder) seqOfPreviouslyReadSession(db uint32, name string) uint64 {
	fingerprint := e.settings.KeyFingerprint(name)
	for _, l := range e.loaded {
		if l.Db == db && l.Fingerprint == fingerprint {
			return l.Seq
		}
	}
	return 0
}
