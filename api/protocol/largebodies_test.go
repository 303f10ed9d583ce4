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

// largeBodyBytes is about how long a large body is.
const largeBodyBytes = 1 << 20

// largeBody has a begin, as many parts as there is room for, and an end.
func largeBody(begin, end string, part func(n int) string) string {
	const room = 64 // for the last part
	var b strings.Builder
	b.WriteString(begin)
	for n := 0; b.Len() < largeBodyBytes-len(end)-room; n++ {
		b.WriteString(part(n))
	}
	return b.String() + end
}

// allocated returns how many bytes f allocates, at the least of three times: the runtime and what other tests have left
// behind allocate now and then, too.
func allocated(f func()) (least uint64) {
	for try := range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; try == 0 || took < least {
			least = took
		}
	}
	return least
}

// TestMemoryOfLargeBodies: whatever fills a body, reading it takes a small multiple of its size. Not parallel: it
// counts what the process allocates.
func TestMemoryOfLargeBodies(t *testing.T) {
	member := func(n int) string { return fmt.Sprintf(`,"%d":1`, n) }
	always := func(text string) func(int) string { return func(int) string { return text } }
	const call = `{"jsonrpc":"2.0","id":1,"method":`
	for _, p := range []struct {
		protocol.Protocol
		most   uint64 // bytes allocated for one of the body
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
			if took > p.most*largeBodyBytes {
				t.Errorf("%s, %s: %d bytes were allocated for a body of %d", p.Name, name, took, len(body))
			}
		}
	}
}
