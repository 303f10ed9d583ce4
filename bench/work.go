package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// work is one kind of request, or a mix of them, that every peer is asked for. README.md has a line for each.
type work struct {
	name        string
	load        load.Work
	policy      string
	consistency session.Consistency
	// onlyOurs: the other products know no touch window, so the work would be "check" again.
	onlyOurs bool
	// pipeline, of work over the Redis protocol, is how many commands are sent together; 0 = it is other work.
	pipeline int
}

func works() []work {
	const common = session.DefaultPolicyName
	return []work{
		{name: "create", load: load.Create, policy: common},
		{name: "check", load: load.Check, policy: common},
		{name: "extend", load: load.Check, policy: everyUse, onlyOurs: true},
		{name: "local", load: load.Check, policy: common, consistency: session.Local},
		{name: "mixed", load: load.Mixed, policy: common},
		{name: "get", pipeline: 1},
		{name: "get16", pipeline: 16},
	}
}

// worksNamed selects some of the works.
func worksNamed(names []string) ([]work, error) {
	var chosen []work
	for _, name := range names {
		i := slices.IndexFunc(works(), func(w work) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no work %q", name)
		}
		chosen = append(chosen, works()[i])
	}
	return chosen, nil
}

// suits reports whether the peer can be asked for it.
func (w work) suits(p *peer) bool {
	if w.pipeline > 0 {
		return len(p.urls) > 0
	}
	return len(p.stores) > 0 && (!w.onlyOurs || strings.HasPrefix(p.name, "hydrastore"))
}

// on makes the load that this work is for a peer.
func (w work) on(p *peer) caller {
	if w.pipeline > 0 {
		return &getLoad{peer: p.name, urls: p.urls, pipeline: w.pipeline}
	}
	const sessions = 1000
	return sessionLoad{peer: p.name, Load: &load.Load{
		Work: w.load, Stores: p.stores, Policy: w.policy, Consistency: w.consistency, Sessions: sessions,
	}}
}
