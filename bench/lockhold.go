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
	figures := regexp.MustCompile(`([\d.]+) max-hold-ms\s+([\d.]+) max-noisy-hold-ms`).FindSubmatch(output)
	if slowest == nil || figures == nil {
		return nil, fmt.Errorf("BenchmarkWorstCases printed no result:\n%s", output)
	}
	hold := &lockHold{Command: string(slowest[1])}
	var err error
	if hold.Typical, err = strconv.ParseFloat(string(figures[1]), 64); err != nil {
		return nil, err
	}
	hold.Slowest, err = strconv.ParseFloat(string(figures[2]), 64)
	return hold, err
}

func (h *lockHold) print(w io.Writer) {
	fmt.Fprintf(w, "\nlongest hold of the state's lock: %.0f ms of CPU, by %s; slowest single run of any case: %.0f ms\n",
		h.Typical, h.Command, h.Slowest)
}
