package main

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strconv"
)

// lockHold is the longest hold of the state's lock over the worst cases of all commands, in CPU time.
type lockHold struct {
	Command string  `json:"command"`
	Typical float64 `json:"typical_ms"` // the fastest of several runs of that case
	Slowest float64 `json:"slowest_ms"` // of all runs of all cases, with page faults and garbage collection
	Entry   float64 `json:"entry_ms"`   // like Typical for the slowest whole entry, for which later ones wait
}

// measureLockHold runs BenchmarkWorstCases of package fsm, which needs that package's test data.
func measureLockHold(ctx context.Context) (*lockHold, error) {
	command := exec.CommandContext(ctx, "go", "test", "./fsm", "-v", "-run=^$", "-bench=WorstCases$", "-benchtime=1x")
	command.Dir = ".."
	output, err := command.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", command, err, output)
	}
	return parseLockHold(output)
}

func parseLockHold(output []byte) (*lockHold, error) {
	slowest := regexp.MustCompile(`slowest: (.*)`).FindSubmatch(output)
	if slowest == nil {
		return nil, fmt.Errorf("BenchmarkWorstCases printed no result:\n%s", output)
	}
	hold := &lockHold{Command: string(slowest[1])}
	for metric, field := range map[string]*float64{
		"max-hold-ms": &hold.Typical, "max-noisy-hold-ms": &hold.Slowest, "max-entry-ms": &hold.Entry,
	} {
		figure := regexp.MustCompile(`([\d.]+) ` + metric).FindSubmatch(output)
		if figure == nil {
			return nil, fmt.Errorf("BenchmarkWorstCases printed no %s:\n%s", metric, output)
		}
		value, err := strconv.ParseFloat(string(figure[1]), 64)
		if err != nil {
			return nil, err
		}
		*field = value
	}
	return hold, nil
}

func (h *lockHold) print(w io.Writer) {
	fmt.Fprintf(w, "\nlongest hold of the state's lock: %.0f ms of CPU, by %s; slowest single run of any case: %.0f ms\n",
		h.Typical, h.Command, h.Slowest)
	fmt.Fprintf(w, "longest entry: %.0f ms of CPU\n", h.Entry)
}
