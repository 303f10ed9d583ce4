package auth_test

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/go-ldap/ldap/v3"
)

// Tags of the operations that the fake directory handles (RFC 4511).
const (
	bindRequest      = 0x60
	bindResponse     = 0x61
	searchRequest    = 0x63
	searchEntry      = 0x64
	searchDone       = 0x65
	extendedRequest  = 0x77
	extendedResponse = 0x78
)

// fakeDirectory serves each request with respond. It simulates what slapd cannot: specific server failures, and Active
// Directory.
func fakeDirectory(t *testing.T, respond func(operation byte, request string) [][]byte) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go serveFake(c, respond)
		}
	}()
	return "ldap://" + l.Addr().String()
}

func serveFake(c net.Conn, respond func(byte, string) [][]byte) {
	defer c.Close()
	in := bufio.NewReader(c)
	for {
		message, err := readTLV(in)
		if err != nil || len(message) < 4 {
			return
		}
		id := message[:2+int(message[1])]    // the message's number, an INTEGER
		if readsRootDSE(message[len(id):]) { // GLAuth 2.4 denies that by default, and disconnects
			_, _ = c.Write(tlv(0x30, id, ldapResult(searchDone, ldap.LDAPResultInsufficientAccessRights)))
			return
		}
		for _, response := range respond(message[len(id)], string(message)) {
			if _, err := c.Write(tlv(0x30, id, response)); err != nil {
				return
			}
		}
	}
}

// readsRootDSE reports whether a short operation is a search with an empty base.
func readsRootDSE(operation []byte) bool {
	return len(operation) > 2 && operation[0] == searchRequest && bytes.HasPrefix(operation[2:], []byte{0x04, 0})
}

// readTLV reads one BER element and returns its content.
func readTLV(in *bufio.Reader) ([]byte, error) {
	var head [2]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return nil, err
	}
	n := int(head[1])
	if n >= 0x80 {
		long := make([]byte, n-0x80)
		if _, err := io.ReadFull(in, long); err != nil {
			return nil, err
		}
		n = 0
		for _, b := range long {
			n = n<<8 | int(b)
		}
	}
	content := make([]byte, n)
	_, err := io.ReadFull(in, content)
	return content, err
}

// tlv is a BER element of less than 64 KiB.
func tlv(tag byte, parts ...[]byte) []byte {
	var content []byte
	for _, p := range parts {
		content = append(content, p...)
	}
	return append([]byte{tag, 0x82, byte(len(content) >> 8), byte(len(content))}, content...)
}

// ldapResult builds a response with a result code and operation-specific fields.
func ldapResult(operation byte, code uint16, more ...[]byte) []byte {
	return tlv(operation, append([][]byte{tlv(0x0a, []byte{byte(code)}), tlv(0x04), tlv(0x04)}, more...)...)
}

// entry is one entry that a search finds, with one value for each attribute.
func entry(dn string, attributes map[string]string) []byte {
	var list [][]byte
	for name, value := range attributes {
		list = append(list, tlv(0x30, tlv(0x04, []byte(name)), tlv(0x31, tlv(0x04, []byte(value)))))
	}
	return tlv(searchEntry, tlv(0x04, []byte(dn)), tlv(0x30, list...))
}
