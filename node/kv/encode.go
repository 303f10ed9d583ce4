package kv

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// maxTransactionBytes bounds the encoded operations of a transaction.
const maxTransactionBytes = 8<<20 + 256<<10

const errTransactionTooLarge keyspace.Error = keyspace.CodeTooLarge + " the command or transaction exceeds 8 MiB"

// encoder turns commands into operations of the log. It hashes the names of session keys, so that they never leave this
// node, and parses their values, so that no parser is part of the log format.
type encoder struct {
	*applicationKey
	*classifier
	loaded []*fsmpb.LoadedSession
	bytes  int // encoded so far
}

func (k *applicationKey) newEncoder(loaded []*fsmpb.LoadedSession) (encoder, error) {
	settings := k.service.fsm.ApplicationOf(k.hash)
	if err := k.service.core.CheckOpen(); err != nil {
		return encoder{}, err
	}
	if settings == nil {
		return encoder{}, session.ErrUnauthenticated()
	}
	c, err := k.service.classifierOf(settings)
	return encoder{applicationKey: k, classifier: c, loaded: loaded}, err
}

// key encodes the name of a key.
func (e *encoder) key(name string) (key string, isSession bool) {
	if key, ok := e.parseHandle(name); ok {
		return key, true
	}
	prefix, isSession := e.Match(name)
	if !isSession {
		return fsm.PlainKey(name), false
	}
	return fsm.SessionKey(fsm.HashName(&e.settings.Salt, name), prefix), true
}

// header returns a transaction without its operations.
func (e *encoder) header(t session.Transaction) (tx *fsmpb.Transaction, err error) {
	tx = &fsmpb.Transaction{Imported: t.Imported, Generation: e.settings.Generation}
	for _, w := range t.Watches {
		tx.Watches = append(tx.Watches,
			&fsmpb.Watch{Db: uint32(w.DB), Key: []byte(w.Key), Token: w.Version, Existed: w.Existed})
	}
	if slices.ContainsFunc(t.Commands, func(c session.Command) bool {
		command := keyspace.Lookup(c.Name)
		return command == nil || command.Flags&(keyspace.Write|keyspace.Random) != 0
	}) {
		tx.Seed, err = e.service.newSeed()
	}
	e.bytes += tx.SizeVT()
	return tx, err
}

func (e *encoder) transaction(t session.Transaction) (*fsmpb.Transaction, error) {
	tx, err := e.header(t)
	tx.Operations = make([]*fsmpb.Operation, len(t.Commands))
	for i := 0; i < len(t.Commands) && err == nil; i++ {
		tx.Operations[i], err = e.operation(t.Commands[i])
	}
	return tx, err
}

func (e *encoder) operation(c session.Command) (*fsmpb.Operation, error) {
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
	if e.bytes += op.SizeVT() + framing; e.bytes > maxTransactionBytes {
		return nil, errTransactionTooLarge
	}
	return op, nil
}

// encodeKeys returns a detectedError if a value reveals the application's framework.
func (e *encoder) encodeKeys(op *fsmpb.Operation, command *keyspace.Command, args []string) error {
	p := e.Profile()
	for _, i := range command.KeyIndexes(args) {
		key, isSession := e.key(args[i])
		op.Args[i] = []byte(key)
		content, written := profile.Written(command.Name, args[i:])
		if written && p == nil {
			if detected := e.Detect(args[i], content); detected != nil {
				return detectedError{e.settings, detected.Name}
			}
		}
		if !written || !isSession {
			continue
		}
		hint := e.hint(content)
		if hint.Arg, op.Hints = uint32(i), append(op.Hints, hint); p != nil && p.OwnConnection {
			hint.LoadedSeq = e.loadedSeq(op.Db, key)
		}
	}
	return nil
}

func (e *encoder) loadedSeq(db uint32, key string) uint64 {
	_, hash, _ := fsm.ParseKey(key)
	for _, l := range e.loaded {
		if l.Db == db && l.Fingerprint == fsm.Fingerprint(hash) {
			return l.Seq
		}
	}
	return 0
}
