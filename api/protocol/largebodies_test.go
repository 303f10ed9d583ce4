package protocol_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/api/protocol"
)

// largeBodyBytes is the approximate size of a large body.
const largeBodyBytes = 1 << 20

// largeBody returns begin, as many parts as fit, and end.
func largeBody(begin, end string, part func(n int) string) string {
	const reserve = 64 // for the last part
	var b strings.Builder
	b.WriteString(begin)
	for n := 0; b.Len() < largeBodyBytes-len(end)-reserve; n++ {
		b.WriteString(part(n))
	}
	return b.String() + end
}

// allocated returns the bytes that f allocates. It takes the minimum of three runs, because the runtime and leftovers
// of other tests also allocate.
func allocated(f func()) (minBytes uint64) {
	for try := range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; try == 0 || took < minBytes {
			minBytes = took
		}
	}
	return minBytes
}

// Parsing any body takes a small multiple of its size. The test is not parallel, because it counts process-wide
// allocations.
func TestLargeBodies_BoundedMemory(t *testing.T) {
	member := func(n int) string { return fmt.Sprintf(`,"%d":1`, n) }
	always := func(text string) func(int) string { return func(int) string { return text } }
	const call = `{"jsonrpc":"2.0","id":1,"method":`
	for _, p := range []struct {
		protocol.Protocol
		limit  uint64 // bytes allocated per body byte
		bodies map[string]string
	}{
		{faircom.New(faircom.DefaultConfig(), nil), 32, map[string]string{
			"many members":    largeBody(`{"action":"pingSession","responseOptions":{"x":0`, `},"api":"none"}`, member),
			"many tokens":     largeBody(`{"action":"describeSessions","params":{"authTokens":["x"`, `]}}`, always(`,""`)),
			"a long text":     largeBody(`{"action":"createSession","debug":"max","params":{"username":"`, `"}}`, always(`\u00e4`)),
			"many parameters": largeBody(`{"action":"createSession","params":{"a":1`, `}}`, member),
			"nesting":         largeBody(`{"params":`, ``, always(`{"a":[`)),
		}},
		{netx.New(netx.DefaultPath, nil), 24, map[string]string{
			"many members":    largeBody(call+`"validateSession"`, `}`, member),
			"many parameters": largeBody(call+`"validateSession","params":[0`, `]}`, always(`,1`)),
			"a long text":     largeBody(`{"jsonrpc":"2.0","id":"`, `"}`, always(`\u00e4`)),
			"a long method":   largeBody(call+`"`, `"}`, always(`\u00e4`)),
			"a large bean":    largeBody(call+`"setUserPreference","params":["k",{"label":"a"`, `}]}`, member),
			"nesting":         largeBody(`{"params":`, ``, always(`{"a":[`)),
		}},
	} {
		for name, body := range p.bodies {
			took := allocated(func() {
				request := &protocol.Request{Method: "POST", Body: []byte(body)}
				if _, err := p.Routes[0].Serve(t.Context(), request); err == nil {
					t.Errorf("%s, %s: no error", p.Name, name)
				}
			})
			if took > p.limit*largeBodyBytes {
				t.Errorf("%s, %s: %d bytes were allocated for a body of %d", p.Name, name, took, len(body))
			}
		}
	}
}
