package keyspace

import (
	"cmp"
	"math"
	"slices"
)

const (
	errNoSuchKey Error = "ERR no such key"
	errSameKey   Error = "ERR source and destination objects are the same"
)

func genericCommands() []Command {
	return []Command{
		{Name: "copy", Arity: -3, Flags: Write, Keys: twoKeys, Run: copyKey},
		{Name: "del", Arity: -2, Flags: Write | Opaque, Keys: allKeys, Run: del},
		{Name: "exists", Arity: -2, Flags: Opaque, Keys: allKeys, Run: exists},
		{Name: "keys", Arity: 2, Run: matchingKeys},
		{Name: "memory", Arity: -2, Keys: keyAfterSubcommand, Run: memoryUsage, Subcommands: map[string]int{
			"usage": -3, "doctor": 2, "help": 2, "malloc-stats": 2, "purge": 2, "stats": 2,
		}},
		{Name: "move", Arity: 3, Flags: Write, Keys: oneKey, Run: move},
		{Name: "randomkey", Arity: 1, Flags: Random, Run: randomkey},
		{Name: "rename", Arity: 3, Flags: Write, Keys: twoKeys, Run: rename},
		{Name: "renamenx", Arity: 3, Flags: Write, Keys: twoKeys, Run: renamenx},
		{Name: "scan", Arity: -2, Run: scan},
		{Name: "touch", Arity: -2, Flags: Opaque, Keys: allKeys, Run: exists},
		{Name: "type", Arity: 2, Flags: Opaque, Keys: oneKey, Run: keyType},
		{Name: "unlink", Arity: -2, Flags: Write | Opaque, Keys: allKeys, Run: del},
	}
}

func hasKey(tx Tx, key string) bool { return tx.Get(key).Value != nil }

// deleteKey reports whether the key existed.
func deleteKey(tx Tx, key string) bool {
	if !hasKey(tx, key) {
		return false
	}
	tx.Put(key, Entry{})
	tx.Notify(ClassGeneric, "del", key)
	return true
}

func countKeysWhere(tx Tx, keys []string, f func(Tx, string) bool) Reply {
	n := 0
	for _, key := range keys {
		if f(tx, key) {
			n++
		}
	}
	return Int(n)
}

func del(tx Tx, args []string) (Reply, error) { return countKeysWhere(tx, args, deleteKey), nil }

func exists(tx Tx, args []string) (Reply, error) { return countKeysWhere(tx, args, hasKey), nil }

func keyType(tx Tx, args []string) (Reply, error) {
	if v := tx.Get(args[0]).Value; v != nil {
		return Status(v.Type().String()), nil
	}
	return Status(TypeNone.String()), nil
}

// memoryUsage replies with the length of the name plus [Value.Size]. That covers all elements, so SAMPLES
// has no effect.
func memoryUsage(tx Tx, args []string) (Reply, error) {
	if subcommand := normalizeKeyword(args[0]); subcommand != "usage" {
		return Reply{}, unsupportedError("memory", subcommand)
	}
	for option := range slices.Chunk(args[2:], 2) {
		if len(option) == 1 || normalizeKeyword(option[0]) != "samples" {
			return Reply{}, ErrSyntax
		}
		if samples, err := ParseInt(option[1]); err != nil || samples < 0 {
			return Reply{}, cmp.Or[error](err, ErrSyntax)
		}
	}
	if v := tx.Get(args[1]).Value; v != nil {
		return Int(len(args[1]) + v.Size()), nil
	}
	return Reply{}, nil
}

func rename(tx Tx, args []string) (Reply, error) {
	from, to := args[0], args[1]
	if !hasKey(tx, from) {
		return Reply{}, errNoSuchKey
	}
	if from != to {
		tx.Rename(from, to)
		tx.Notify(ClassGeneric, "rename_from", from)
		tx.Notify(ClassGeneric, "rename_to", to)
	}
	return OK(), nil
}

func renamenx(tx Tx, args []string) (Reply, error) {
	if hasKey(tx, args[0]) && hasKey(tx, args[1]) {
		return Int(0), nil
	}
	_, err := rename(tx, args)
	return Int(1), err
}

func selectDatabase(tx Tx, arg string) (Tx, error) {
	db, err := parseIntBetween(arg, math.MinInt32, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	if db < 0 || db >= Databases {
		return nil, ErrDatabase
	}
	return tx.Select(int(db)), nil
}

func copyKey(tx Tx, args []string) (_ Reply, err error) {
	from, to := args[0], args[1]
	target := tx
	replace := false
	for i := 2; i < len(args); i++ {
		switch option := normalizeKeyword(args[i]); {
		case option == "replace":
			replace = true
		case option == "db" && i+1 < len(args):
			i++
			if target, err = selectDatabase(tx, args[i]); err != nil {
				return Reply{}, err
			}
		default:
			return Reply{}, ErrSyntax
		}
	}
	if from == to && target.DB() == tx.DB() {
		return Reply{}, errSameKey
	}
	e := tx.Get(from)
	if e.Value == nil {
		return Int(0), nil
	}
	if !replace && hasKey(target, to) {
		return Int(0), nil
	}
	if hasKey(target, to) {
		target.Put(to, Entry{}) // delete first, so that the copy triggers a "new key" notification, as in Redis
	}
	target.Put(to, e)
	target.Notify(ClassGeneric, "copy_to", to)
	return Int(1), nil
}

func move(tx Tx, args []string) (Reply, error) {
	key := args[0]
	target, err := selectDatabase(tx, args[1])
	if err != nil {
		return Reply{}, err
	}
	if target.DB() == tx.DB() {
		return Reply{}, errSameKey
	}
	e := tx.Get(key)
	if e.Value == nil || hasKey(target, key) {
		return Int(0), nil
	}
	target.Put(key, e)
	tx.Put(key, Entry{})
	tx.Notify(ClassGeneric, "move_from", key)
	target.Notify(ClassGeneric, "move_to", key)
	return Int(1), nil
}

// scanBatch is the count with which KEYS and RANDOMKEY call Tx.Scan.
const scanBatch = 128

func matchingKeys(tx Tx, args []string) (Reply, error) {
	if err := checkPattern(args[0]); err != nil {
		return Reply{}, err
	}
	var all []string
	for cursor := uint64(0); ; {
		keys, next, err := tx.Scan(cursor, scanBatch, args[0], TypeNone)
		all = append(all, keys...)
		if cursor = next; err != nil || cursor == 0 {
			return arrayOf(all, Bulk), err
		}
	}
}

// randomkey picks from the first keys after a random cursor, wrapping around once.
func randomkey(tx Tx, _ []string) (Reply, error) {
	cursor := 2 * uint64(tx.Random(math.MaxInt32))
	for passes := 0; passes < 2; {
		keys, next, err := tx.Scan(cursor, scanBatch, "*", TypeNone)
		if err != nil {
			return Reply{}, err
		}
		if len(keys) > 0 {
			return Bulk(keys[tx.Random(len(keys))]), nil
		}
		if cursor = next; cursor == 0 {
			passes++
		}
	}
	return Reply{}, nil
}
