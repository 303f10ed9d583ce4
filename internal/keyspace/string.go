package keyspace

import (
	"cmp"
	"slices"
	"strings"
)

// maxStringBytes is the default of proto-max-bulk-len in Redis. The Tx enforces its own, lower limit.
const maxStringBytes = 512 << 20

func stringCommands() []Command {
	keyValuePairs := KeySpec{First: 1, Last: -1, Step: 2}
	return []Command{
		{Name: "append", Arity: 3, Flags: Write, Keys: oneKey, Run: withTypedKey(appendString)},
		{Name: "delex", Arity: -2, Flags: Write, Keys: oneKey, Run: delex},
		{Name: "delifeq", Arity: 3, Flags: Write, Keys: oneKey, Run: withTypedKey(delifeq)},
		{Name: "get", Arity: 2, Keys: oneKey, Run: withTypedKey(get)},
		{Name: "getdel", Arity: 2, Flags: Write, Keys: oneKey, Run: withTypedKey(getdel)},
		{Name: "getex", Arity: -2, Flags: Write, Keys: oneKey, Run: getex},
		{Name: "getrange", Arity: 4, Keys: oneKey, Run: getrange},
		{Name: "getset", Arity: 3, Flags: Write, Keys: oneKey, Run: withTypedKey(getset)},
		{Name: "mget", Arity: -2, Keys: allKeys, Run: mget},
		{Name: "mset", Arity: -3, Flags: Write, Keys: keyValuePairs, Run: mset, Unconditional: alwaysTrue},
		{Name: "msetnx", Arity: -3, Flags: Write, Keys: keyValuePairs, Run: msetnx},
		{Name: "psetex", Arity: 4, Flags: Write, Keys: oneKey, Run: setex("psetex", inMillis), Unconditional: alwaysTrue},
		{
			Name: "set", Arity: -3, Flags: Write, Keys: oneKey, Run: setString,
			Unconditional: isUnconditionalSet, UpdateOnly: isUpdateOnlySet,
		},
		{Name: "setex", Arity: 4, Flags: Write, Keys: oneKey, Run: setex("setex", inSeconds), Unconditional: alwaysTrue},
		{Name: "setnx", Arity: 3, Flags: Write, Keys: oneKey, Run: msetnx},
		{Name: "setrange", Arity: 4, Flags: Write, Keys: oneKey, Run: setrange},
		{Name: "strlen", Arity: 2, Keys: oneKey, Run: withTypedKey(strlen)},
		{Name: "substr", Arity: 4, Keys: oneKey, Run: getrange},
	}
}

func get(s keyWithValue[String], _ []string) (Reply, error) {
	return bulkOrNull(s.value, s.exists), nil
}

func strlen(s keyWithValue[String], _ []string) (Reply, error) { return Int(len(s.value)), nil }

func getdel(s keyWithValue[String], _ []string) (Reply, error) {
	return bulkOrNull(s.value, deleteKey(s.tx, s.key)), nil
}

func getset(s keyWithValue[String], args []string) (Reply, error) {
	putString(s.tx, s.key, args[0], 0)
	return bulkOrNull(s.value, s.exists), nil
}

func mget(tx Tx, args []string) (Reply, error) {
	return arrayOf(args, func(key string) Reply {
		s, ok := tx.Get(key).Value.(String)
		return bulkOrNull(s, ok)
	}), nil
}

// putString overwrites a key of any type. An expiry of 0 means none.
func putString(tx Tx, key, value string, expireAt int64) {
	if expireAt != 0 && expireAt <= tx.Now() {
		deleteKey(tx, key)
		return
	}
	tx.Put(key, Entry{Value: newString(value), ExpireAt: expireAt})
	tx.Notify(ClassString, "set", key)
	if expireAt != 0 {
		tx.Notify(ClassGeneric, "expire", key)
	}
}

// stringOptions are the options of SET and GETEX. Options that share a field exclude each other.
type stringOptions struct {
	existence          string // nx or xx; Redis 8.8 accepts these after IFEQ or IFNE, but not before
	condition, operand string // ifeq or ifne
	expiry, time       string // a expiryFormat, keepttl or persist
	get                bool
}

func parseStringOptions(command string, args []string) (o stringOptions, err error) {
	isSet := command == "set"
	for i := 0; i < len(args); i++ {
		var valid bool
		switch option, more := normalizeKeyword(args[i]), i+1 < len(args); option {
		case "get":
			o.get, valid = true, isSet
		case "nx", "xx":
			valid = isSet && setExclusiveOption(&o.existence, option)
		case "ifeq", "ifne", "ifdeq", "ifdne":
			if valid = isSet && more && o.existence == "" && setExclusiveOption(&o.condition, option); valid {
				i++
				o.operand = args[i]
			}
		case "keepttl", "persist":
			valid = isSet == (option == "keepttl") && setExclusiveOption(&o.expiry, option)
		case "ex", "px", "exat", "pxat":
			if valid = more && setExclusiveOption(&o.expiry, option); valid {
				i++
				o.time = args[i]
			}
		}
		if !valid {
			return o, ErrSyntax
		}
	}
	return o, nil
}

// setExclusiveOption sets one of several exclusive options. It reports false if another one was set.
func setExclusiveOption(choice *string, option string) bool {
	ok := *choice == "" || *choice == option
	*choice = option
	return ok
}

// expireAt returns 0 if the options specify no time.
func (o stringOptions) expireAt(tx Tx, command string) (int64, error) {
	if o.expiry == "" || o.expiry == "keepttl" || o.expiry == "persist" {
		return 0, nil
	}
	return expiryFormat(o.expiry).parse(tx, o.time, 1, command)
}

// conditionHolds evaluates the condition.
func (o stringOptions) conditionHolds(tx Tx, command, key string) (bool, error) {
	if o.existence != "" && hasKey(tx, key) != (o.existence == "xx") {
		return false, nil
	}
	switch o.condition {
	case "":
		return true, nil
	case "ifeq", "ifne":
		s, err := loadKey[String](tx, key)
		return (s.exists && string(s.value) == o.operand) == (o.condition == "ifeq"), err
	}
	return false, unsupportedError(command, o.condition)
}

func isUnconditionalSet(args []string) bool {
	o, err := parseStringOptions("set", args[2:])
	return err == nil && o.existence == "" && o.condition == "" && !o.get
}

func isUpdateOnlySet(args []string) bool {
	o, err := parseStringOptions("set", args[2:])
	return err == nil && o.existence == "xx" && o.condition == "" && !o.get
}

func setString(tx Tx, args []string) (Reply, error) {
	key, value := args[0], args[1]
	o, err := parseStringOptions("set", args[2:])
	if err != nil {
		return Reply{}, err
	}
	expireAt, err := o.expireAt(tx, "set")
	if err != nil {
		return Reply{}, err
	}
	var old Reply
	if o.get {
		if old, err = withTypedKey(get)(tx, args); err != nil {
			return Reply{}, err
		}
	}
	if allowed, err := o.conditionHolds(tx, "set", key); err != nil || !allowed {
		return old, err
	}
	if o.expiry == "keepttl" {
		keyWithValue[String]{tx: tx, key: key, expireAt: tx.Get(key).ExpireAt}.storeValue(newString(value), "set")
	} else {
		putString(tx, key, value, expireAt)
	}
	if o.get {
		return old, nil
	}
	return OK(), nil
}

func setex(name string, format expiryFormat) runFunc {
	return func(tx Tx, args []string) (Reply, error) {
		expireAt, err := format.parse(tx, args[1], 1, name)
		if err != nil {
			return Reply{}, err
		}
		putString(tx, args[0], args[2], expireAt)
		return OK(), nil
	}
}

func getex(tx Tx, args []string) (Reply, error) {
	o, err := parseStringOptions("getex", args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[String](tx, args[0])
	if err != nil || !s.exists {
		return Reply{}, err
	}
	switch expireAt, err := o.expireAt(tx, "getex"); {
	case err != nil:
		return Reply{}, err
	case expireAt != 0:
		setExpiry(tx, s.key, s.value, expireAt)
	case o.expiry == "persist":
		removeExpiry(tx, s.key)
	}
	return Bulk(string(s.value)), nil
}

func mset(tx Tx, args []string) (Reply, error) {
	if len(args)%2 != 0 {
		return Reply{}, arityError("mset")
	}
	for pair := range slices.Chunk(args, 2) {
		putString(tx, pair[0], pair[1], 0)
	}
	return OK(), nil
}

func msetnx(tx Tx, args []string) (Reply, error) {
	if len(args)%2 != 0 {
		return Reply{}, arityError("msetnx")
	}
	for pair := range slices.Chunk(args, 2) {
		if hasKey(tx, pair[0]) {
			return Int(0), nil
		}
	}
	_, err := mset(tx, args)
	return Int(1), err
}

func delex(tx Tx, args []string) (Reply, error) {
	if len(args) == 1 {
		return del(tx, args)
	}
	if len(args) != 3 {
		return Reply{}, arityError("delex")
	}
	o := stringOptions{condition: normalizeKeyword(args[1]), operand: args[2]}
	switch s, err := loadKey[String](tx, args[0]); {
	case err != nil:
		return Reply{}, Error("ERR Key should be of string type if conditions are specified")
	case !s.exists:
		return Int(0), nil
	case !slices.Contains([]string{"ifeq", "ifne", "ifdeq", "ifdne"}, o.condition):
		return Reply{}, Error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
	}
	allowed, err := o.conditionHolds(tx, "delex", args[0])
	return boolAsIntReply(allowed && deleteKey(tx, args[0])), err
}

// delifeq is Valkey's form of DELEX IFEQ.
func delifeq(s keyWithValue[String], args []string) (Reply, error) {
	return boolAsIntReply(string(s.value) == args[0] && deleteKey(s.tx, s.key)), nil
}

func getrange(tx Tx, args []string) (Reply, error) {
	r, err := parseIndexRange(args[1], args[2])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[String](tx, args[0])
	part := r.resolveInString(len(s.value))
	// An unsent reply is charged its own size, so it must not keep the whole value.
	return Bulk(strings.Clone(string(s.value[part.start:part.end]))), err
}

func appendString(s keyWithValue[String], args []string) (Reply, error) {
	return overwriteStringAt(s, args[0], int64(len(s.value)), "append")
}

func setrange(tx Tx, args []string) (Reply, error) {
	offset, err := ParseInt(args[1])
	if err != nil {
		return Reply{}, err
	}
	if offset < 0 {
		return Reply{}, Error("ERR offset is out of range")
	}
	s, err := loadKey[String](tx, args[0])
	if err != nil || args[2] == "" {
		return Int(len(s.value)), err
	}
	return overwriteStringAt(s, args[2], offset, "setrange")
}

// overwriteStringAt stores data at an offset, pads the string with zeros as needed, and replies with the new length.
func overwriteStringAt(s keyWithValue[String], data string, offset int64, event string) (Reply, error) {
	if offset > int64(maxStringBytes-len(data)) {
		return Reply{}, Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
	}
	size := max(len(s.value), int(offset)+len(data))
	buffer, err := editableCopy(s, size)
	if err != nil {
		return Reply{}, err
	}
	copy(buffer[offset:], data)
	s.storeValue(String(buffer), event)
	return Int(size), nil
}

// editableCopy returns the string, padded with zeros to size. It also charges for converting that back to a string.
func editableCopy(s keyWithValue[String], size int) ([]byte, error) {
	if err := cmp.Or(s.tx.Reserve(size), s.tx.Charge(2*CopyCost(size))); err != nil {
		return nil, err
	}
	buffer := make([]byte, size)
	copy(buffer, s.value)
	return buffer, nil
}
