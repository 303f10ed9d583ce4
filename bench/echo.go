package main

import (
	"context"
	"path/filepath"

	"github.com/hydrastore/hydrastore/session"
)

// echo starts a bare Echo handler that replies with fixed bytes: the minimum cost of HTTP in Go.
func (t *testbed) echo(ctx context.Context, p *target) error {
	p.description = "Hydrastore's responses as fixed bytes: the cost of HTTP alone"
	program, err := t.build(ctx, ".", "./echo", p.name)
	if err != nil {
		return err
	}
	apis, err := t.addresses(1)
	if err != nil {
		return err
	}
	s, err := startServer(ctx, filepath.Join(t.dir, p.name, "echo"), nil, program, apis[0])
	if err != nil {
		return err
	}
	p.servers = []*server{s}
	p.stores, err = nodes(apis, session.Key{}, nil)
	return err
}
