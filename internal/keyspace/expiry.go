package keyspace

import (
	"math"
	"strings"
)

func expiryCommands() []Command {
	return []Command{
		expireCommand("expire", inSeconds),
		expireCommand("expireat", atSeconds),
		expireCommand("pexpire", inMillis),
		expireCommand("pexpireat", atMillis),
		{Name: "expiretime", Arity: 2, Flags: Opaque, Keys: oneKey, Run: bindFirstArgument(ttl, atSeconds)},
		{Name: "persist", Arity: 2, Flags: Write | Opaque, Keys: oneKey, Run: persist},
		{Name: "pexpiretime", Arity: 2, Flags: Opaque, Keys: oneKey, Run: bindFirstArgument(ttl, atMillis)},
		{Name: "pttl", Arity: 2, Flags: Opaque, Keys: oneKey, Run: bindFirstArgument(ttl, inMillis)},
		{Name: "ttl", Arity: 2, Flags: Opaque, Keys: oneKey, Run: bindFirstArgument(ttl, inSeconds)},
	}
}

// expiryFormat is a way to specify an expiry, named by its option of SET.
type expiryFormat string

const (
	inSeconds expiryFormat = "ex"
	inMillis  expiryFormat = "px"
	atSeconds expiryFormat = "exat"
	atMillis  expiryFormat = "pxat"
)

// timeOriginAndUnitMS returns the time from which the expiry format counts (now, or the wall clock's Unix epoch) and
// the length of its unit, both in milliseconds.
func (f expiryFormat) timeOriginAndUnitMS(tx Tx) (origin, unit int64) {
	origin = -tx.WallOffset()
	if f == inSeconds || f == inMillis {
		origin = tx.Now()
	}
	if f == inSeconds || f == atSeconds {
		return origin, 1000
	}
	return origin, 1
}

// parse converts an argument to a time for Entry.ExpireAt, which is positive even if it is long past. The command's
// name is for the error message.
func (f expiryFormat) parse(tx Tx, arg string, minimum int64, command string) (int64, error) {
	n, err := ParseInt(arg)
	if err != nil {
		return 0, err
	}
	origin, unit := f.timeOriginAndUnitMS(tx)
	if n < max(minimum, math.MinInt64/unit) || n > (math.MaxInt64-max(origin, 0))/unit {
		return 0, Error("ERR invalid expire time in '" + command + "' command")
	}
	return max(origin+max(n*unit, math.MinInt64/2), 1), nil
}

func expireCommand(name string, format expiryFormat) Command {
	run := func(tx Tx, args []string) (Reply, error) {
		condition, err := parseExpireCondition(args[2:])
		if err != nil {
			return Reply{}, err
		}
		at, err := format.parse(tx, args[1], math.MinInt64, name)
		if err != nil {
			return Reply{}, err
		}
		e := tx.Get(args[0])
		if e.Value == nil || !condition.allowsExpiry(e.ExpireAt, at) {
			return Int(0), nil
		}
		setExpiry(tx, args[0], e.Value, at)
		return Int(1), nil
	}
	return Command{Name: name, Arity: -3, Flags: Write | Opaque, Keys: oneKey, Run: run}
}

func setExpiry(tx Tx, key string, v Value, at int64) {
	if at <= tx.Now() {
		deleteKey(tx, key)
		return
	}
	tx.Put(key, Entry{Value: v, ExpireAt: at})
	tx.Notify(ClassGeneric, "expire", key)
}

// conditionalUpdateFlags holds the options that EXPIRE and ZADD share.
type conditionalUpdateFlags struct{ nx, xx, gt, lt bool }

// parseOption records option in c if it is NX, XX, GT or LT, and reports whether it was.
func (c *conditionalUpdateFlags) parseOption(option string) bool {
	switch option {
	case "nx":
		c.nx = true
	case "xx":
		c.xx = true
	case "gt":
		c.gt = true
	case "lt":
		c.lt = true
	default:
		return false
	}
	return true
}

func parseExpireCondition(args []string) (c conditionalUpdateFlags, err error) {
	for _, arg := range args {
		if !c.parseOption(normalizeKeyword(arg)) {
			return c, Error("ERR Unsupported option " + sanitizeArg(arg))
		}
	}
	switch {
	case c.nx && (c.xx || c.gt || c.lt):
		return c, Error("ERR NX and XX, GT or LT options at the same time are not compatible")
	case c.gt && c.lt:
		return c, Error("ERR GT and LT options at the same time are not compatible")
	}
	return c, nil
}

// sanitizeArg makes an argument fit for an error reply, which is one short line.
func sanitizeArg(arg string) string {
	arg, _, _ = strings.Cut(arg[:min(len(arg), 128)], "\x00")
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(arg)
}

func (c conditionalUpdateFlags) allowsExpiry(current, next int64) bool {
	if current == 0 {
		return !c.xx && !c.gt
	}
	switch {
	case c.nx, c.gt && next <= current, c.lt && next >= current:
		return false
	default:
		return true
	}
}

func persist(tx Tx, args []string) (Reply, error) {
	return boolAsIntReply(removeExpiry(tx, args[0])), nil
}

func removeExpiry(tx Tx, key string) bool {
	e := tx.Get(key)
	if e.ExpireAt == 0 {
		return false
	}
	tx.Put(key, Entry{Value: e.Value})
	tx.Notify(ClassGeneric, "persist", key)
	return true
}

func ttl(format expiryFormat, tx Tx, args []string) (Reply, error) {
	e := tx.Get(args[0])
	switch {
	case e.Value == nil:
		return Int(-2), nil
	case e.ExpireAt == 0:
		return Int(-1), nil
	}
	origin, unit := format.timeOriginAndUnitMS(tx)
	millis := max(e.ExpireAt-origin, 0)
	return Int(millis/unit + millis%unit*2/unit), nil // rounds without overflow
}
