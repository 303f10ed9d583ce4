package keyspace

import "math/bits"

func bitmapCommands() []Command {
	return []Command{
		{Name: "bitcount", Arity: -2, Keys: oneKey, Run: bitcount},
		{Name: "bitfield", Arity: -2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(bitfield, Write)},
		{Name: "bitfield_ro", Arity: -2, Keys: oneKey, Run: bindFirstArgument(bitfield, 0)},
		{Name: "getbit", Arity: 3, Keys: oneKey, Run: getbit},
		{Name: "setbit", Arity: 4, Flags: Write, Keys: oneKey, Run: setbit},
	}
}

const errBitOffset Error = "ERR bit offset is not an integer or out of range"

func isBitOffset(offset int64) bool { return offset >= 0 && offset/8 < maxStringBytes }

// parseBitOffset returns the index of the byte and the mask of the bit. Bit 0 is the most significant.
func parseBitOffset(arg string) (index int, mask byte, err error) {
	offset, err := ParseInt(arg)
	if err != nil || !isBitOffset(offset) {
		return 0, 0, errBitOffset
	}
	return int(offset / 8), 0x80 >> (offset % 8), nil
}

func (s String) byteAt(i int) byte {
	if i >= len(s) {
		return 0
	}
	return s[i]
}

func getbit(tx Tx, args []string) (Reply, error) {
	index, mask, err := parseBitOffset(args[1])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[String](tx, args[0])
	return boolAsIntReply(s.value.byteAt(index)&mask != 0), err
}

func setbit(tx Tx, args []string) (Reply, error) {
	index, mask, err := parseBitOffset(args[1])
	if err != nil {
		return Reply{}, err
	}
	if args[2] != "0" && args[2] != "1" {
		return Reply{}, Error("ERR bit is not an integer or out of range")
	}
	s, err := loadKey[String](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	old := s.value.byteAt(index)
	updated := old &^ mask
	if args[2] == "1" {
		updated |= mask
	}
	if updated != old || index >= len(s.value) {
		_, err = overwriteStringAt(s, string([]byte{updated}), int64(index), "setbit")
	}
	return boolAsIntReply(old&mask != 0), err
}

// parseBitRange parses "[start end [BYTE|BIT]]" and returns the unit in bits.
func parseBitRange(args []string) (r indexRange, unit int, err error) {
	if len(args) == 0 {
		return indexRange{0, -1}, 8, nil
	}
	if len(args) != 2 && len(args) != 3 {
		return r, 0, ErrSyntax
	}
	r, err = parseIndexRange(args[0], args[1])
	switch {
	case err != nil || len(args) == 2 || normalizeKeyword(args[2]) == "byte":
		return r, 8, err
	case normalizeKeyword(args[2]) == "bit":
		return r, 1, nil
	}
	return r, 0, ErrSyntax
}

func bitcount(tx Tx, args []string) (Reply, error) {
	r, unit, err := parseBitRange(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[String](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	part := r.resolveInString(len(s.value) * 8 / unit)
	start, end := part.start*unit, part.end*unit
	if err := tx.Charge(Work(end-start) / 8 * bitCountCost); err != nil {
		return Reply{}, err
	}
	onesBefore := func(bit int) int { return bits.OnesCount8(s.value.byteAt(bit/8) >> (8 - bit%8)) } // in its byte
	n := onesBefore(end) - onesBefore(start)
	for i := start / 8; i < end/8; i++ {
		n += bits.OnesCount8(s.value[i])
	}
	return Int(n), nil
}
