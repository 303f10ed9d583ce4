package payload

import (
	"math/big"
	"slices"
	"strconv"
)

// pickleReader runs the stack machine of Python's pickle, protocols 2 to 5 (CPython, Lib/pickletools.py). A class and
// what is called to make an instance stay an empty object: nothing is looked up.
type pickleReader struct {
	*source
	stack []any
	memo  []any
}

// mark is where a list of arguments begins on the stack.
type mark struct{}

func pickle(s *source) any {
	p := &pickleReader{source: s}
	if s.peek() != 0x80 {
		s.fail()
	}
	for p.node(0) {
		op := p.byte()
		if op == '.' {
			return p.pop()
		}
		p.step(op)
	}
	return nil
}

func (p *pickleReader) step(op byte) {
	switch op {
	case 0x80: // the protocol
		p.take(1)
	case 0x95: // a frame
		p.take(8)
	case '(':
		p.push(mark{})
	case '0':
		p.pop()
	case '1':
		p.toMark()
	case '2':
		value := p.pop()
		p.push(value)
		p.push(value)
	case 'q':
		p.memoize(p.little(1))
	case 'r':
		p.memoize(p.little(4))
	case 0x94:
		p.memoize(uint64(len(p.memo)))
	case 'h':
		p.recall(p.little(1))
	case 'j':
		p.recall(p.little(4))
	default:
		if !p.scalar(op) && !p.container(op) && !p.instance(op) {
			p.fail()
		}
	}
}

func (p *pickleReader) scalar(op byte) bool {
	switch op {
	case 'N':
		p.push(nil)
	case 0x88, 0x89:
		p.push(op == 0x88)
	case 'K':
		p.push(strconv.FormatUint(p.little(1), 10))
	case 'M':
		p.push(strconv.FormatUint(p.little(2), 10))
	case 'J':
		p.push(strconv.Itoa(int(int32(p.little(4)))))
	case 0x8a:
		p.push(p.long(p.little(1)))
	case 0x8b:
		p.push(p.long(p.little(4)))
	case 'G':
		p.take(8)
		p.push(nil)
	case 0x8c, 'U', 'C':
		p.push(p.text(p.little(1)))
	case 'X', 'T', 'B':
		p.push(p.text(p.little(4)))
	case 0x8d, 0x8e, 0x96:
		p.push(p.text(p.little(8)))
	default:
		return false
	}
	return true
}

// long reads a whole number of any length, least byte first, negative if the highest bit is set.
func (p *pickleReader) long(length uint64) any {
	const longestID = 32
	digits := []byte(p.text(length))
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

func (p *pickleReader) container(op byte) bool {
	switch op {
	case '}', ']', ')', 0x8f:
		p.push(&object{})
	case 't', 'l', 0x91:
		p.push(p.list(p.toMark()))
	case 0x85, 0x86, 0x87:
		p.push(p.list(p.popN(int(op - 0x84))))
	case 'd':
		items := p.toMark()
		o := &object{}
		p.putAll(o, items)
		p.push(o)
	case 'a':
		value := p.pop()
		if o, ok := p.top().(*object); ok {
			p.add(o, value)
		}
	case 'e', 0x90:
		items := p.toMark()
		if o, ok := p.top().(*object); ok {
			for _, item := range items {
				p.add(o, item)
			}
		}
	case 's':
		pair := p.popN(2)
		if o, ok := p.top().(*object); ok {
			p.putAll(o, pair)
		}
	case 'u':
		items := p.toMark()
		if o, ok := p.top().(*object); ok {
			p.putAll(o, items)
		}
	default:
		return false
	}
	return true
}

func (p *pickleReader) instance(op byte) bool {
	switch op {
	case 'c': // a class or function by name
		p.until('\n')
		p.until('\n')
		p.push(&object{nonEmpty: true})
	case 0x93: // the same, with both names on the stack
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

func (p *pickleReader) list(items []any) *object {
	o := &object{}
	for _, item := range items {
		p.add(o, item)
	}
	return o
}

func (p *pickleReader) putAll(o *object, pairs []any) {
	for i := 0; i+1 < len(pairs); i += 2 {
		p.put(o, pairs[i], pairs[i+1])
	}
}

func (p *pickleReader) push(value any) { p.stack = append(p.stack, value) }

// memoize numbers the top of the stack. Python 3 counts from 0, Python 2 from 1.
func (p *pickleReader) memoize(n uint64) {
	if n == 1 && p.memo == nil {
		p.memo = []any{nil}
	}
	if n != uint64(len(p.memo)) {
		p.fail()
	}
	p.memo = append(p.memo, p.top())
}

func (p *pickleReader) recall(n uint64) {
	if n >= uint64(len(p.memo)) {
		p.fail()
		return
	}
	p.push(p.memo[n])
}

func (p *pickleReader) top() any {
	if len(p.stack) == 0 {
		p.fail()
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

// popN returns the n highest values, the highest last. They are void after the next push.
func (p *pickleReader) popN(n int) []any {
	if n > len(p.stack) {
		p.fail()
		return nil
	}
	items := p.stack[len(p.stack)-n:]
	p.stack = p.stack[:len(p.stack)-n]
	return items
}

// toMark returns all values above the last mark and drops the mark. They are void after the next push.
func (p *pickleReader) toMark() []any {
	for i := len(p.stack) - 1; i >= 0; i-- {
		if p.stack[i] == any(mark{}) {
			items := p.stack[i+1:]
			p.stack = p.stack[:i]
			return items
		}
	}
	p.fail()
	return nil
}
