package api_test

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// Each input has about as many short fields as are accepted. The test is not parallel, because it measures the heap.
func TestMemory_WaitingRequestKeepsNoParsedFields(t *testing.T) {
	const requests, maxBytesEach = 100, 48 << 10
	fields := func(n int, format string) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, format, strconv.FormatInt(int64(i), 36))
		}
		return text.String()
	}
	login := `{"user":"ada","password":"a guess"}`
	flat := "mode=sessiongenerate&user=ada&password=guess" + fields(1900, "&%s")
	trailer := fields(http.DefaultMaxHeaderValueCount, "%s:\r\n")
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for name, input := range map[string]string{
		"trailer": fmt.Sprintf("POST /v1/sessions HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"+
			"Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n%s\r\n", len(login), login, trailer),
		"LiveJournal arguments": fmt.Sprintf("POST /interface/flat HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s",
			len(flat), flat),
	} {
		t.Run(name, func(t *testing.T) {
			h := newFixture(t)
			config := api.DefaultConfig()
			config.DrainDelay = 0
			config.Protocols = []protocol.Protocol{livejournal.New(livejournal.DefaultConfig(), h.service)}
			var err error
			if h.server, err = api.New(config, h.service); err != nil {
				t.Fatal(err)
			}
			address := serve(t, h)
			entered, leave := make(chan struct{}), make(chan struct{})
			defer close(leave)
			h.service.SetHook(func(context.Context, string, contract.Call) error {
				entered <- struct{}{}
				<-leave
				return errThrottled
			})
			before := heap()
			for range requests {
				fmt.Fprint(connect(t, address), input)
				select {
				case <-entered:
				case <-time.After(waitTimeout):
					t.Fatal("the request did not reach the service")
				}
			}
			if each := (heap() - before) / requests; each > maxBytesEach {
				t.Errorf("a request of %d bytes keeps %d, want at most %d", len(input), each, maxBytesEach)
			}
		})
	}
}
