package keyspace

import "math"

// An approximate trim removes whole blocks of entries, so that most calls of XADD MAXLEN ~ remove nothing. The numbers
// are the defaults of Redis, whose blocks are the nodes in which it stores a stream.
const (
	maxTrimBlockEntries = 100
	maxTrimBlockBytes   = 4096
	defaultTrimLimit    = 100 * maxTrimBlockEntries
)

// streamTrim holds the trimming options of XADD and XTRIM. The zero value removes nothing.
type streamTrim struct {
	strategy    string // "maxlen", "minid" or ""
	maxLen      int64
	minID       StreamID
	approximate bool
	limit       int64 // of the entries that an approximate trim removes; 0 = none
	hasLimit    bool
}

// parseOption consumes a trimming option at the start of args. It returns all of args if there is none.
func (t *streamTrim) parseOption(command string, args []string) (rest []string, err error) {
	switch option := normalizeKeyword(args[0]); {
	case option == "keepref", option == "delref", option == "acked", option == "idmp", option == "idmpauto":
		return nil, unsupportedError(command, option)
	case len(args) == 1:
	case option == "maxlen", option == "minid":
		return t.parseThreshold(option, args[1:])
	case option == "limit":
		t.hasLimit = true
		t.limit, err = parseTrimCount("LIMIT", args[1])
		return args[2:], err
	}
	return args, nil
}

// parseThreshold consumes "[=|~] threshold".
func (t *streamTrim) parseThreshold(strategy string, args []string) (rest []string, err error) {
	if t.strategy != "" {
		return nil, Error("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
	}
	t.strategy = strategy
	if len(args) > 1 && (args[0] == "~" || args[0] == "=") {
		t.approximate = args[0] == "~"
		args = args[1:]
	}
	if strategy == "maxlen" {
		t.maxLen, err = parseTrimCount("MAXLEN", args[0])
	} else {
		t.minID, err = ParseStreamID(args[0])
	}
	return args[1:], err
}

func parseTrimCount(option, arg string) (int64, error) {
	n, err := ParseInt(arg)
	if n < 0 {
		return 0, Error("ERR The " + option + " argument must be >= 0.")
	}
	return n, err
}

func (t *streamTrim) validate() error {
	switch {
	case t.limit > 0 && t.strategy == "":
		return Error("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case t.hasLimit && !t.approximate:
		return Error("ERR syntax error, LIMIT cannot be used without the special ~ option")
	}
	return nil
}

// apply removes the oldest entries. It takes O(log n), however many they are.
func (t *streamTrim) apply(m Meter, s stream) (_ stream, removed int, _ error) {
	length := s.entries.len()
	switch t.strategy {
	case "maxlen":
		removed = length - clampCount(t.maxLen, length)
	case "minid":
		if err := s.chargeSearches(m, 1); err != nil {
			return s, 0, err
		}
		removed = s.countBefore(t.minID)
	}
	if t.approximate {
		removed = s.roundDownToBlocks(clampCount(t.maxRemoved(), removed))
	}
	if removed == 0 {
		return s, 0, nil
	}
	if err := m.Charge(cutEdits * editCost(length, 1)); err != nil {
		return s, 0, err
	}
	s.entries = s.entries.removeOldest(removed)
	return s, removed, nil
}

func (t *streamTrim) maxRemoved() int64 {
	switch {
	case !t.hasLimit:
		return defaultTrimLimit
	case t.limit == 0:
		return math.MaxInt64
	}
	return t.limit
}

// blockLength returns the entries of a block. It derives from the average entry, because the shape of the tree differs
// between replicas.
func (s stream) blockLength() int {
	return max(1, min(maxTrimBlockEntries, maxTrimBlockBytes*s.entries.len()/max(s.entries.bytes(), 1)))
}

// roundDownToBlocks returns how many of the n oldest entries end with a block. Blocks count from the first entry that
// was ever added.
func (s stream) roundDownToBlocks(n int) int {
	if n == s.entries.len() {
		return n
	}
	position := s.EntriesAdded - uint64(s.entries.len()-n)
	return max(n-int(position%uint64(s.blockLength())), 0)
}

func parseXtrim(args []string) (t streamTrim, _ error) {
	for len(args) > 0 {
		rest, err := t.parseOption("xtrim", args)
		if err != nil {
			return t, err
		}
		if len(rest) == len(args) {
			return t, ErrSyntax
		}
		args = rest
	}
	if t.strategy == "" && t.limit == 0 {
		return t, Error("ERR syntax error, XTRIM must be called with a trimming strategy")
	}
	return t, t.validate()
}

func xtrim(tx Tx, args []string) (Reply, error) {
	t, err := parseXtrim(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[stream](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	v, removed, err := t.apply(tx, s.value)
	if removed > 0 {
		s.storeValue(v, "xtrim")
	}
	return Int(removed), err
}
