package auth

// The bits of a BER element's identifier and length (ITU-T X.690, 8.1.2 and 8.1.3).
const (
	berConstructed = 0x20 // in the identifier: the content consists of further elements
	berHighTag     = 0x1f // in the identifier, if all are set: further octets have the tag
	berMoreTag     = 0x80 // in those octets: another follows
	berLongLength  = 0x80 // in the first length octet: the other bits count the octets that follow
)

// elementScanner finds the elements in a stream of LDAP messages. It keeps no content. The zero value is at the start
// of a message.
type elementScanner struct {
	next          scanState
	isConstructed bool
	lengthOctets  int
	length        uint64 // of the current element's content; then the part of it that is still to come
}

type scanState int

const (
	atIdentifier scanState = iota
	inHighTag              // LDAP has no such tags, but the decoder accepts them
	atLength
	inLongLength
	inContent
)

// scan returns the number of elements that begin in p, which continues the input of the earlier calls.
func (s *elementScanner) scan(p []byte) (elements int64) {
	for len(p) > 0 {
		used := 1
		switch s.next {
		case atIdentifier:
			elements++
			s.readFirstIdentifierOctet(p[0])
		case inHighTag:
			if p[0]&berMoreTag == 0 {
				s.next = atLength
			}
		case atLength:
			s.readFirstLengthOctet(p[0])
		case inLongLength:
			s.length = s.length<<8 | uint64(p[0])
			s.lengthOctets--
			s.advance()
		case inContent:
			used = int(min(s.length, uint64(len(p))))
			s.length -= uint64(used)
			s.advance()
		}
		p = p[used:]
	}
	return elements
}

func (s *elementScanner) readFirstIdentifierOctet(octet byte) {
	*s = elementScanner{next: atLength, isConstructed: octet&berConstructed != 0}
	if octet&berHighTag == berHighTag {
		s.next = inHighTag
	}
}

func (s *elementScanner) readFirstLengthOctet(octet byte) {
	if octet&berLongLength == 0 {
		s.length = uint64(octet)
	} else {
		s.lengthOctets = int(octet &^ berLongLength)
	}
	s.advance()
}

// advance selects the state after a part of the length or of the content.
func (s *elementScanner) advance() {
	switch {
	case s.lengthOctets > 0:
		s.next = inLongLength
	case s.length > 0 && !s.isConstructed:
		s.next = inContent
	default:
		s.next = atIdentifier
	}
}
