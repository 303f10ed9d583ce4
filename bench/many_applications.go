package main

import (
	"context"
	"fmt"

	"github.com/hydrastore/hydrastore/session"
)

// floodingApplications is as many as a node has batches in flight.
const floodingApplications = 16

// manyApplications divides its callers among new applications and all nodes. Each repeats an MSET of 2,000 keys.
func manyApplications(ctx context.Context, p *target) (callerFactory, error) {
	operator, err := p.operator(0)
	if err != nil {
		return nil, err
	}
	var handshakes [][]byte
	for i := range floodingApplications {
		name := fmt.Sprint("flood", i)
		issued, err := operator.CreateApplication(ctx, session.Application{Name: name, MaxMemoryBytes: 8 << 20})
		if err != nil {
			return nil, fmt.Errorf("create application %s: %w", name, err)
		}
		handshakes = append(handshakes, encodeCommand("AUTH", name, issued.Key.Reveal()))
	}
	args := []any{"MSET"}
	for key := range 2000 {
		args = append(args, fmt.Sprint("key", key), "0123456789")
	}
	newCaller := pipelines(p, encodeCommand(args...))
	return func(nth int) *caller {
		c := newCaller(nth)
		c.handshake = handshakes[nth/len(p.urls)%floodingApplications]
		return c
	}, nil
}
