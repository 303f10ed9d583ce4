package payload

import (
	"math/big"
	"slices"
	"strconv"
)

// pickleReader runs the stack machine of Python's pickle, protocols 2 to 5 (CPython, Lib/pickletools.py). Classes and
// constructor functions are represented by placeholder objects and are never looked up or called.
type pickleReader struct {
	*inputCursor
	stack []any
	memo  []any
}

// pickleStackMark is where a list of arguments begins on the stack.
type pickleStackMark struct{}

func decodePickle(s *inputCursor) any {
	p := &pickleReader{inputCursor: s}
	if s.peek() != 0x80 {
		s.markDecodingFailed()
	}
	for p.enforceDecodingLimits(0) {
		op := p.takeByte()
		if op == '.' {
			return p.pop()
		}
		p.execOpcode(op)
	}
	return nil
}

func (p *pickleReader) execOpcode(op byte) {
	switch op {
	case 0x80: // the protocol
		p.take(1)
	case 0x95: // a frame
		p.take(8)
	case '(':
		p.push(pickleStackMark{})
	case '0':
		p.pop()
	case '1':
		p.popToMark()
	case '2':
		value := p.pop()
		p.push(value)
		p.push(value)
	case 'q':
		p.memoize(p.takeLittleEndian(1))
	case 'r':
		p.memoize(p.takeLittleEndian(4))
	case 0x94:
		p.memoize(uint64(len(p.memo)))
	case 'h':
		p.pushMemoized(p.takeLittleEndian(1))
	case 'j':
		p.pushMemoized(p.takeLittleEndian(4))
	default:
		if !p.execScalarOp(op) && !p.execContainerOp(op) && !p.execInstanceOp(op) {
			p.markDecodingFailed()
		}
	}
}

func (p *pickleReader) execScalarOp(op byte) bool {
	switch op {
	case 'N':
		p.push(nil)
	case 0x88, 0x89:
		p.push(op == 0x88)
	case 'K':
		p.push(strconv.FormatUint(p.takeLittleEndian(1), 10))
	case 'M':
		p.push(strconv.FormatUint(p.takeLittleEndian(2), 10))
	case 'J':
		p.push(strconv.Itoa(int(int32(p.takeLittleEndian(4)))))
	case 0x8a:
		p.push(p.readLong(p.takeLittleEndian(1)))
	case 0x8b:
		p.push(p.readLong(p.takeLittleEndian(4)))
	case 'G':
		p.take(8)
		p.push(nil)
	case 0x8c, 'U', 'C':
		p.push(p.takeString(p.takeLittleEndian(1)))
	case 'X', 'T', 'B':
		p.push(p.takeString(p.takeLittleEndian(4)))
	case 0x8d, 0x8e, 0x96:
		p.push(p.takeString(p.takeLittleEndian(8)))
	default:
		return false
	}
	return true
}

// readLong reads a little-endian, two's complement integer of any length.
func (p *pickleReader) readLong(length uint64) any {
	const longestID = 32
	digits := []byte(p.takeString(length))
	if len(digits) > longestID {
		return nil
	}
	slices.Reverse(digits)
	n := new(big.Int).SetBytes(digits)
	if len(digits) > 0 && digits[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(digits))))
	}
	return n.String()
}

func (p *pickleReader) execContainerOp(op byte) bool {
	switch op {
	case '}', ']', ')', 0x8f:
		p.push(&object{})
	case 't', 'l', 0x91:
		p.push(p.newList(p.popToMark()))
	case 0x85, 0x86, 0x87:
		p.push(p.newList(p.popN(int(op - 0x84))))
	case 'd':
		items := p.popToMark()
		o := &object{}
		p.putPairs(o, items)
		p.push(o)
	case 'a':
		value := p.pop()
		if o, ok := p.top().(*object); ok {
			p.appendElement(o, value)
		}
	case 'e', 0x90:
		items := p.popToMark()
		if o, ok := p.top().(*object); ok {
			for _, item := range items {
				p.appendElement(o, item)
			}
		}
	case 's':
		pair := p.popN(2)
		if o, ok := p.top().(*object); ok {
			p.putPairs(o, pair)
		}
	case 'u':
		items := p.popToMark()
		if o, ok := p.top().(*object); ok {
			p.putPairs(o, items)
		}
	default:
		return false
	}
	return true
}

func (p *pickleReader) execInstanceOp(op byte) bool {
	switch op {
	case 'c': // a class or function by name
		p.takeUntil('\n')
		p.takeUntil('\n')
		p.push(&object{nonEmpty: true})
	case 0x93: // a class or function whose module and name are on the stack
		p.popN(2)
		p.push(&object{nonEmpty: true})
	case 'R', 0x81: // callable, arguments
		p.popN(2)
		p.push(&object{nonEmpty: true})
	case 0x92:
		p.popN(3)
		p.push(&object{nonEmpty: true})
	case 'b': // the state of an instance
		state, isObject := p.pop().(*object)
		if o, ok := p.top().(*object); ok && isObject && o.last == nil {
			o.last = state.last
		}
	default:
		return false
	}
	return true
}

func (p *pickleReader) newList(items []any) *object {
	o := &object{}
	for _, item := range items {
		p.appendElement(o, item)
	}
	return o
}

func (p *pickleReader) putPairs(o *object, pairs []any) {
	for i := 0; i+1 < len(pairs); i += 2 {
		p.putMember(o, pairs[i], pairs[i+1])
	}
}

func (p *pickleReader) push(value any) { p.stack = append(p.stack, value) }

// memoize stores the top of the stack in the memo at index n. Python 3 counts from 0, Python 2 from 1.
func (p *pickleReader) memoize(memoIndex uint64) {
	if memoIndex == 1 && p.memo == nil {
		p.memo = []any{nil}
	}
	if memoIndex != uint64(len(p.memo)) {
		p.markDecodingFailed()
	}
	p.memo = append(p.memo, p.top())
}

func (p *pickleReader) pushMemoized(memoIndex uint64) {
	if memoIndex >= uint64(len(p.memo)) {
		p.markDecodingFailed()
		return
	}
	p.push(p.memo[memoIndex])
}

func (p *pickleReader) top() any {
	if len(p.stack) == 0 {
		p.markDecodingFailed()
		return nil
	}
	return p.stack[len(p.stack)-1]
}

func (p *pickleReader) pop() any {
	items := p.popN(1)
	if len(items) == 0 {
		return nil
	}
	return items[0]
}

// popN pops the top n values and returns them with the topmost last. The slice is invalid after the next push.
func (p *pickleReader) popN(n int) []any {
	if n > len(p.stack) {
		p.markDecodingFailed()
		return nil
	}
	items := p.stack[len(p.stack)-n:]
	p.stack = p.stack[:len(p.stack)-n]
	return items
}

// popToMark pops and returns all values above the last mark, and drops the mark. The slice is invalid after the next
// push.
func (p *pickleReader) popToMark() []any {
	for i := len(p.stack) - 1; i >= 0; i-- {
		if p.stack[i] == any(pickleStackMark{}) {
			items := p.stack[i+1:]
			p.stack = p.stack[:i]
			return items
		}
	}
	p.markDecodingFailed()
	return nil
}
