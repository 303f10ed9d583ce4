package main

import (
	"bufio"
	"context"
	"slices"
	"time"
)

// savedSessions is one for each connection of an overload, and for each client of the two earlier measurements.
const savedSessions = overloadConnections + 2*capacityClients

// savedSession alternates between two values. Only one caller has it at a time.
type savedSession struct {
	requests [2][]byte
	next     int // the request that differs from the stored value
}

// saves overwrites existing sessions in turn, and each successful save changes one. Any number of callers thus works on
// the same data. A server can acknowledge an unchanged session without a write, which would count as goodput.
func saves(bytes int) func(context.Context, *target) (callerFactory, error) {
	return func(ctx context.Context, p *target) (callerFactory, error) {
		conn, err := p.dialRedis(ctx, 0)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		const perPipeline = 12
		idle := make(chan *savedSession, savedSessions)
		var logins []command
		for i := range savedSessions {
			save := func(cart int) command {
				return express("", bytes).login(visit{user: 2*bystanderSessions + i, cart: cart, at: time.Now()})[0]
			}
			first, second := save(0), save(1)
			idle <- &savedSession{requests: [2][]byte{encodeCommand(first.args...), encodeCommand(second.args...)}}
			logins = append(logins, second)
		}
		for pipeline := range slices.Chunk(logins, perPipeline) {
			if err := conn.send(ctx, pipeline, 0); err != nil {
				return nil, err
			}
		}
		return func(nth int) *caller { return savingCaller(p, nth, idle) }, nil
	}
}

// savingCaller takes the longest-idle session for each request, and returns it with the reply.
func savingCaller(p *target, nth int, idle chan *savedSession) *caller {
	var current *savedSession // stays set if the request could not be sent
	c := redisCaller(p, nth, 1, func(int) []byte {
		if current == nil {
			current = <-idle
		}
		return current.requests[current.next]
	})
	readReply := c.read
	c.read = func(r *bufio.Reader) (outcome, error) {
		result, err := readReply(r)
		if result == served {
			current.next = 1 - current.next
		}
		idle <- current
		current = nil
		return result, err
	}
	return c
}
