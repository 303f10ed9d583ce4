package keyspace

import (
	"math"
	"strconv"
)

func counterCommands() []Command {
	return []Command{
		{Name: "decr", Arity: 2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(increment, -1)},
		{Name: "decrby", Arity: 3, Flags: Write, Keys: oneKey, Run: bindFirstArgument(incrby, -1)},
		{Name: "incr", Arity: 2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(increment, 1)},
		{Name: "incrby", Arity: 3, Flags: Write, Keys: oneKey, Run: bindFirstArgument(incrby, 1)},
		{Name: "incrbyfloat", Arity: 3, Flags: Write, Keys: oneKey, Run: withTypedKey(incrbyfloat)},
	}
}

// valueOrZeroString returns the value of a counter, which starts at zero.
func valueOrZeroString[S ~string](value S, exists bool) string {
	if !exists {
		return "0"
	}
	return string(value)
}

func incrby(sign int64, tx Tx, args []string) (Reply, error) {
	delta, err := ParseInt(args[1])
	if err != nil {
		return Reply{}, err
	}
	if sign < 0 && delta == math.MinInt64 {
		return Reply{}, Error("ERR decrement would overflow")
	}
	return increment(sign*delta, tx, args)
}

func increment(delta int64, tx Tx, args []string) (Reply, error) {
	s, err := loadKey[String](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	n, err := ParseInt(valueOrZeroString(s.value, s.exists))
	if err != nil {
		return Reply{}, err
	}
	if n, err = addInts(n, delta); err != nil {
		return Reply{}, err
	}
	s.storeValue(String(strconv.FormatInt(n, 10)), "incrby")
	return Int(n), nil
}

func incrbyfloat(s keyWithValue[String], args []string) (Reply, error) {
	stored := valueOrZeroString(s.value, s.exists)
	if err := s.tx.Charge(longDoubleCost(stored) + longDoubleCost(args[0])); err != nil {
		return Reply{}, err
	}
	current, err := parseLongDouble(stored)
	if err != nil {
		return Reply{}, err
	}
	delta, err := parseLongDouble(args[0])
	if err != nil {
		return Reply{}, err
	}
	sum, err := addLongDoubles(current, delta)
	if err != nil {
		return Reply{}, err
	}
	s.storeValue(newString(sum), "incrbyfloat")
	return Bulk(sum), nil
}
