package keyspace

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// bitField is an integer within a string. Its first bit is the most significant.
type bitField struct {
	offset, width int64 // bits
	signed        bool
}

// parseBitField parses a type such as "u8", and an offset in bits or, after "#", in fields of that type.
func parseBitField(typeArg, offsetArg string) (f bitField, err error) {
	f.signed = strings.HasPrefix(typeArg, "i")
	maxWidth := int64(63)
	if f.signed {
		maxWidth = 64
	}
	if f.signed || strings.HasPrefix(typeArg, "u") {
		f.width, _ = ParseInt(typeArg[1:])
	}
	if f.width < 1 || f.width > maxWidth {
		return f, Error("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
	}
	number, inFields := strings.CutPrefix(offsetArg, "#")
	f.offset, err = ParseInt(number)
	if inFields && isBitOffset(f.offset) {
		f.offset *= f.width
	}
	if err != nil || !isBitOffset(f.offset) {
		return f, errBitOffset
	}
	return f, nil
}

// endByte returns the length of the shortest string that contains the field.
func (f bitField) endByte() int { return int((f.offset + f.width + 7) / 8) }

func (f bitField) bounds() (lowest, highest int64) {
	if f.signed {
		return math.MinInt64 >> (64 - f.width), math.MaxInt64 >> (64 - f.width)
	}
	return 0, math.MaxInt64 >> (63 - f.width)
}

// wrap returns the value that the low bits of n have in the field.
func (f bitField) wrap(n int64) int64 {
	unused := 64 - f.width
	if f.signed {
		return n << unused >> unused
	}
	return int64(uint64(n) << unused >> unused)
}

// readBitField reads zeros beyond the end of data.
func readBitField[S String | []byte](data S, f bitField) (n int64) {
	for bit := f.offset; bit < f.offset+f.width; bit++ {
		n <<= 1
		if bit/8 < int64(len(data)) {
			n |= int64(data[bit/8]>>(7-bit%8)) & 1
		}
	}
	return f.wrap(n)
}

func writeBitField(data []byte, f bitField, n int64) {
	for bit := f.offset + f.width - 1; bit >= f.offset; bit-- {
		shift := 7 - bit%8
		data[bit/8] = data[bit/8]&^(1<<shift) | byte(n&1)<<shift
		n >>= 1
	}
}

// bitFieldOperation is a subcommand of BITFIELD.
type bitFieldOperation struct {
	bitField
	name     string // "get", "set" or "incrby"
	operand  int64
	overflow string // "wrap", "sat" or "fail"
}

// result returns the value that SET or INCRBY stores in place of old. ok is false if OVERFLOW FAIL refuses it.
func (o bitFieldOperation) result(old int64) (n int64, ok bool) {
	if o.name == "set" {
		old = 0
	}
	lowest, highest := o.bounds()
	n = old + o.operand
	tooHigh := o.operand > 0 && (n < old || n > highest)
	tooLow := o.operand < 0 && (n > old || n < lowest)
	// Redis takes a negative operand of SET for a high one if the field is unsigned, or if the distance overflows.
	if o.name == "set" && tooLow && (!o.signed || highest-o.operand < 0) {
		tooHigh, tooLow = true, false
	}
	switch {
	case o.overflow == "wrap", !tooHigh && !tooLow:
		return o.wrap(n), true
	case o.overflow == "fail":
		return 0, false
	case tooHigh:
		return highest, true
	}
	return lowest, true
}

// parseBitFieldOperations also returns the length that the string needs for the writes, or 0 if there are none.
func parseBitFieldOperations(args []string) (operations []bitFieldOperation, writtenBytes int, err error) {
	operations = make([]bitFieldOperation, 0, len(args)/3)
	for overflow := "wrap"; len(args) > 0; {
		o := bitFieldOperation{name: normalizeKeyword(args[0]), overflow: overflow}
		switch {
		case o.name == "overflow" && len(args) >= 2:
			if overflow = normalizeKeyword(args[1]); !slices.Contains([]string{"wrap", "sat", "fail"}, overflow) {
				return nil, 0, Error("ERR Invalid OVERFLOW type specified")
			}
			args = args[2:]
			continue
		case o.name == "get" && len(args) >= 3:
			o.bitField, err = parseBitField(args[1], args[2])
			args = args[3:]
		case (o.name == "set" || o.name == "incrby") && len(args) >= 4:
			if o.bitField, err = parseBitField(args[1], args[2]); err == nil {
				o.operand, err = ParseInt(args[3])
			}
			writtenBytes = max(writtenBytes, o.endByte())
			args = args[4:]
		default:
			err = ErrSyntax
		}
		if err != nil {
			return nil, 0, err
		}
		operations = append(operations, o)
	}
	return operations, writtenBytes, nil
}

// bitfield implements BITFIELD and BITFIELD_RO.
func bitfield(flags Flags, tx Tx, args []string) (Reply, error) {
	operations, writtenBytes, err := parseBitFieldOperations(args[1:])
	if err != nil {
		return Reply{}, err
	}
	if writtenBytes > 0 && flags&Write == 0 {
		return Reply{}, Error("ERR BITFIELD_RO only supports the GET subcommand")
	}
	s, err := loadKey[String](tx, args[0])
	if err := cmp.Or(err, chargeElements(tx, int64(len(operations)), bitFieldCost)); err != nil {
		return Reply{}, err
	}
	if writtenBytes > 0 {
		return updateBitFields(s, operations, max(writtenBytes, len(s.value)))
	}
	return arrayOf(operations, func(o bitFieldOperation) Reply { return Int(readBitField(s.value, o.bitField)) }), nil
}

// updateBitFields extends the string to size. As in Redis, it does so even if all writes are refused.
func updateBitFields(s keyWithValue[String], operations []bitFieldOperation, size int) (Reply, error) {
	data, err := editableCopy(s, size)
	if err != nil {
		return Reply{}, err
	}
	grows, changed := size > len(s.value), false
	replies := make([]Reply, len(operations))
	for i, o := range operations {
		old := readBitField(data, o.bitField)
		if o.name == "get" {
			replies[i] = Int(old)
			continue
		}
		n, ok := o.result(old)
		if !ok {
			continue
		}
		writeBitField(data, o.bitField, n)
		changed = changed || grows || n != old
		replies[i] = Int(n)
		if o.name == "set" {
			replies[i] = Int(old)
		}
	}
	switch {
	case changed:
		s.storeValue(String(data), "setbit")
	case grows:
		s.tx.Put(s.key, Entry{Value: String(data), ExpireAt: s.expireAt})
	}
	return Array(replies...), nil
}
