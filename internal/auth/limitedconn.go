package auth

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	ber "github.com/go-asn1-ber/asn1-ber"

	"github.com/hydrastore/hydrastore/session"
)

// maxLookupBytes limits a directory's responses about one user, who may be allowed to edit its own entry. It suffices
// for maxGroups direct and as many nested groups with names of 200 bytes.
const maxLookupBytes = 512 << 10

// maxLookupElements limits the BER elements of those responses, because a decoded one takes hundreds of bytes however
// short it is. A group takes five elements as the result of a search, and one as a value of memberOf.
const maxLookupElements = 10 * maxGroups

// maxResponseDepth limits the nesting of a directory's responses, for which RFC 4511 needs six levels. The decoder's
// memory grows with the depth, so maxLookupBytes alone does not bound it.
const maxResponseDepth = 16

// LimitDirectoryResponseDepth applies to the whole process, because the decoder has no setting for one connection. Call
// it before any directory is used.
func LimitDirectoryResponseDepth() { ber.MaxNestingDepth = maxResponseDepth }

// errIncompleteLookup means that a limit has hidden whether a user is enabled and allowed.
var errIncompleteLookup = errors.New("the lookup is incomplete")

// errResponsesTooLarge is errIncompleteLookup for maxLookupBytes or maxLookupElements.
var errResponsesTooLarge = fmt.Errorf("%w: the responses are too large", errIncompleteLookup)

func errLookupTooLarge() error {
	return &session.Error{Code: session.CodeTooLarge, Err: errResponsesTooLarge,
		Message: fmt.Sprintf("the user's entry and groups in the directory exceed %d KiB or %d elements; remove values "+
			"of the e-mail attribute, or groups", maxLookupBytes>>10, maxLookupElements)}
}

// limitedConn fails its reads of LDAP messages after maxLookupBytes or maxLookupElements. One goroutine may read, and
// any may call the other methods.
type limitedConn struct {
	net.Conn
	scanner         elementScanner
	bytes, elements atomic.Int64
}

// Read implements net.Conn.
func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	c.elements.Add(c.scanner.scan(p[:n]))
	if c.hasExceededLimit() {
		return 0, errLookupTooLarge()
	}
	return n, err
}

func (c *limitedConn) hasExceededLimit() bool {
	return c.bytes.Load() > maxLookupBytes || c.elements.Load() > maxLookupElements
}

// resetLimit precedes each lookup.
func (c *limitedConn) resetLimit() {
	c.bytes.Store(0)
	c.elements.Store(0)
}
