package keyspace

import "strconv"

func serverCommands() []Command {
	return []Command{
		{Name: "dbsize", Arity: 1, Run: dbsize},
		{Name: "echo", Arity: 2, Run: ping},
		{Name: "flushall", Arity: -1, Flags: Write, Run: flushall},
		{Name: "flushdb", Arity: -1, Flags: Write, Run: flushdb},
		{Name: "ping", Arity: -1, Run: ping},
		{Name: "time", Arity: 1, Run: serverTime},
	}
}

func dbsize(tx Tx, _ []string) (Reply, error) { return Int(tx.Len()), nil }

func flushall(tx Tx, args []string) (Reply, error) {
	for db := range Databases {
		if _, err := flushdb(tx.Select(db), args); err != nil {
			return Reply{}, err
		}
	}
	return OK(), nil
}

func flushdb(tx Tx, args []string) (Reply, error) {
	if len(args) > 1 || (len(args) == 1 && normalizeKeyword(args[0]) != "sync" && normalizeKeyword(args[0]) != "async") {
		return Reply{}, ErrSyntax
	}
	tx.Flush()
	return OK(), nil
}

func ping(_ Tx, args []string) (Reply, error) {
	switch len(args) {
	case 0:
		return Status("PONG"), nil
	case 1:
		return Bulk(args[0]), nil
	}
	return Reply{}, arityError("ping")
}

func serverTime(tx Tx, _ []string) (Reply, error) { return TimeReply(wallNow(tx) * 1000), nil }

// wallNow returns the time of the transaction on the wall clock, in Unix milliseconds.
func wallNow(tx Tx) int64 { return tx.Now() + tx.WallOffset() }

// TimeReply returns the reply of TIME for a time in Unix microseconds.
func TimeReply(micros int64) Reply {
	return Array(Bulk(strconv.FormatInt(micros/1e6, 10)), Bulk(strconv.FormatInt(micros%1e6, 10)))
}
