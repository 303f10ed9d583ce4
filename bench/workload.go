package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// workload is one kind of request, or a mix. README.md describes each.
type workload struct {
	name        string
	load        load.Workload
	policy      string
	consistency contract.Consistency
	// hydrastoreOnly is set if the workload would equal "check" for products without a touch window.
	hydrastoreOnly bool
	// pipeline is the number of Redis commands sent together; 0 = not a Redis workload.
	pipeline int
}

func workloads() []workload {
	const common = session.DefaultPolicyName
	return []workload{
		{name: "create", load: load.Create, policy: common},
		{name: "check", load: load.Check, policy: common},
		{name: "extend", load: load.Check, policy: everyUse, hydrastoreOnly: true},
		{name: "local", load: load.Check, policy: common, consistency: contract.Local},
		{name: "mixed", load: load.Mixed, policy: common},
		{name: "get", pipeline: 1},
		{name: "get16", pipeline: 16},
	}
}

// workloadsNamed returns the named workloads.
func workloadsNamed(names []string) ([]workload, error) {
	var chosen []workload
	for _, name := range names {
		i := slices.IndexFunc(workloads(), func(w workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown workload %q", name)
		}
		chosen = append(chosen, workloads()[i])
	}
	return chosen, nil
}

// supportedBy reports whether the target supports the workload.
func (w workload) supportedBy(p *target) bool {
	if w.pipeline > 0 {
		return len(p.urls) > 0 && p.replicas == 0 // the baseline of GET is a single Redis
	}
	return len(p.stores) > 0 && (!w.hydrastoreOnly || strings.HasPrefix(p.name, "hydrastore"))
}

// driverFor returns a driver that runs the workload against the target.
func (w workload) driverFor(p *target) driver {
	if w.pipeline > 0 {
		return &getLoad{peer: p.name, urls: p.urls, pipeline: w.pipeline}
	}
	const sessions = 1000
	return sessionLoad{peer: p.name, Generator: &load.Generator{
		Workload: w.load, Stores: p.stores, Policy: w.policy, Consistency: w.consistency, Sessions: sessions,
	}}
}
