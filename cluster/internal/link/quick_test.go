package link_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

func TestInlineHandler_FallsBackToHandler(t *testing.T) {
	t.Parallel()
	server := open(t, link.Config{Identity: as("b", "c1")})
	server.RegisterRPCHandler("query", link.PurposeRPC,
		func(_ context.Context, _ link.Identity, payload []byte) ([]byte, error) {
			return append([]byte("slow "), payload...), nil
		})
	server.RegisterNonBlockingRPCHandler("query", func(from link.Identity, payload []byte) ([]byte, bool) {
		return append([]byte("quick "), payload...), from.NodeID == "a" && payload[0]%2 == 0
	})
	server.Serve()
	client := open(t, link.Config{Identity: as("a", "c1")})
	ctx := bounded(t)
	var callers sync.WaitGroup
	for caller := range 8 {
		callers.Go(func() {
			for i := range 200 {
				request := fmt.Sprint(i%10, " of ", caller)
				want := "quick " + request
				if i%2 == 1 {
					want = "slow " + request
				}
				response, err := client.Call(ctx, server.Addr(), link.PurposeRPC, "query", []byte(request))
				if err != nil || string(response) != want {
					t.Errorf("got %q, %v; want %q", response, err, want)
					return
				}
			}
		})
	}
	callers.Wait()
}
