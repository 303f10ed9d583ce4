package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// row is one line of the table.
type row struct {
	Work    string `json:"work"`
	Clients int    `json:"clients"`
	Peer    string `json:"peer"`
	stats
	// Ratio is the CPU time per operation relative to the first target.
	Ratio float64 `json:"ratio"`
}

func rows(groups []group) []row {
	var all []row
	for _, g := range groups {
		for _, c := range g {
			all = append(all, row{
				Work: c.work.name, Clients: c.clients, Peer: c.peer.name,
				stats: typical(c.turns), Ratio: ratio(c.turns, g[0].turns),
			})
		}
	}
	return all
}

// typical returns the interquartile mean of each field.
func typical(turns []stats) stats {
	of := func(figure func(stats) float64) float64 {
		all := make([]float64, len(turns))
		for i, t := range turns {
			all[i] = figure(t)
		}
		return interquartileMean(all)
	}
	return stats{
		Rate: of(func(f stats) float64 { return f.Rate }),
		P50:  of(func(f stats) float64 { return f.P50 }),
		P99:  of(func(f stats) float64 { return f.P99 }),
		CPU:  of(func(f stats) float64 { return f.CPU }),
	}
}

// ratio compares turns of the same round, which saw the same background load. It averages logarithms, so that 2x and
// 0.5x cancel out.
func ratio(turns, base []stats) float64 {
	all := make([]float64, min(len(turns), len(base))) // the last round may have been interrupted
	for i := range all {
		all[i] = math.Log(turns[i].CPU / base[i].CPU)
	}
	return math.Exp(interquartileMean(all))
}

// interquartileMean is the mean of the middle half. Like a median it ignores outliers, but it varies less.
func interquartileMean(values []float64) float64 {
	slices.Sort(values)
	outside := len(values) / 4
	half := values[outside : len(values)-outside]
	sum := 0.0
	for _, v := range half {
		sum += v
	}
	return sum / float64(len(half))
}

// digits returns the number of decimals for a time in µs.
func digits(us float64) int {
	if us < 20 {
		return 1
	}
	return 0
}

// printTable writes an aligned Markdown table.
func printTable(w io.Writer, all []row) {
	widest := len("servers")
	for _, r := range all {
		widest = max(widest, len(r.Peer))
	}
	fmt.Fprintf(w, "| work   | clients | %-*s | rate/s | p50 ms | p99 ms | CPU µs | ratio |\n", widest, "servers")
	fmt.Fprintf(w, "| ------ | ------: | %s | -----: | -----: | -----: | -----: | ----: |\n", strings.Repeat("-", widest))
	for _, r := range all {
		fmt.Fprintf(w, "| %-6s | %7d | %-*s | %6.0f | %6.2f | %6.2f | %6.*f | %5.2f |\n",
			r.Work, r.Clients, widest, r.Peer, r.Rate, r.P50, r.P99, digits(r.CPU), r.CPU, r.Ratio)
	}
}
