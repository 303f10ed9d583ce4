package kv

import (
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

// commandEncoder turns commands into operations of the log. It hashes the names of session keys, so that they never
// leave this node, and parses their values, so that no parser is part of the log format.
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

// encodeKey encodes the name of a key.
func (e *commandEncoder) encodeKey(name string) (key string, isSession bool) {
	if key, ok := e.parseSessionHandle(name); ok {
		return key, true
	}
	prefix, isSession := e.MatchSessionKey(name)
	if !isSession {
		return fsm.EncodePlainKey(name), false
	}
	return fsm.EncodeSessionKey(fsm.HashKeyName(&e.settings.Salt, name), prefix), true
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
	return tx, err
}

func (e *commandEncoder) encodeOperation(c contract.Command) (*fsmpb.Operation, error) {
	command := keyspace.Lookup(c.Name)
	if command == nil {
		return nil, keyspace.Error(keyspace.CodeUnsupported + " unknown command")
	}
	op := &fsmpb.Operation{Db: uint32(c.DB), Name: command.Name, Args: make([][]byte, len(c.Args))}
	limit := e.service.config.ApplicationValueBytes
	if c.DB < keyspace.Databases {
		if slices.ContainsFunc(c.Args, func(arg string) bool { return len(arg) > limit }) {
			return nil, fsm.ErrValueTooLarge(limit)
		}
		if err := e.encodeKeys(op, command, c.Args); err != nil {
			return nil, err
		}
	}
	for i, arg := range c.Args {
		if op.Args[i] == nil {
			op.Args[i] = []byte(arg)
		}
	}
	const framing = 8 // the tag, the length and in_script
	e.bytes += op.SizeVT() + framing
	if e.bytes > maxTransactionBytes {
		return nil, errTransactionTooLarge
	}
	return op, nil
}

// encodeKeys returns a frameworkDetectedError if a value reveals the application's framework.
func (e *commandEncoder) encodeKeys(op *fsmpb.Operation, command *keyspace.Command, args []string) error {
	p := e.Profile()
	for _, i := range command.KeyIndexes(args) {
		key, isSession := e.encodeKey(args[i])
		op.Args[i] = []byte(key)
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
			hint.LoadedSeq = e.seqOfPreviouslyReadSession(op.Db, key)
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

func (e *commandEncoder) seqOfPreviouslyReadSession(db uint32, key string) uint64 {
	_, hash, _ := fsm.ParseKey(key)
	for _, l := range e.loaded {
		if l.Db == db && l.Fingerprint == fsm.KeyFingerprint(hash) {
			return l.Seq
		}
	}
	return 0
}
