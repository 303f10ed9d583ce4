package console

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// chart is an SVG chart of one day. Each time interval is one SVG unit wide; the page scales the chart to fit.
type chart struct {
	Width int
	Top   int // value at the top edge
	Area  string
	Bars  []barSegment
	Steps []tooltip
	Hours []displayTime // evenly spaced x-axis labels
}

// Height returns the height of every chart, in SVG units.
func (chart) Height() int { return chartHeight }

// barSegment is one segment of a stacked column.
type barSegment struct {
	X, Kind   int // Kind selects the color, from 1
	Y, Height float64
}

// tooltip is the hover text for one time interval of a chart.
type tooltip struct {
	X    int
	Text string
}

const (
	chartHeight = 100
	chartHours  = 4 // number of x-axis labels
)

// sessionsChart plots the session count.
func sessionsChart(steps []session.ActivityStep) chart {
	peak := 0
	for _, s := range steps {
		peak = max(peak, s.Sessions)
	}
	c := newChart(steps, peak)
	var path strings.Builder
	fmt.Fprintf(&path, "M0 %d", chartHeight)
	for i, s := range steps {
		y := c.scaleToHeight(s.Sessions)
		fmt.Fprintf(&path, "L%d %.1fL%d %.1f", i, chartHeight-y, i+1, chartHeight-y)
		c.Steps = append(c.Steps, tooltip{i, formatTimeOfDay(s.Begin) + ", sessions: " + formatNumber(s.Sessions)})
	}
	fmt.Fprintf(&path, "L%d %dZ", len(steps), chartHeight)
	c.Area = path.String()
	return c
}

// barChart returns a chart with one stacked column per time interval. counts returns the segments of a column, and
// names labels them.
func barChart(steps []session.ActivityStep, names []string, counts func(session.ActivityStep) []int) chart {
	peak := 0
	for _, s := range steps {
		sum := 0
		for _, n := range counts(s) {
			sum += n
		}
		peak = max(peak, sum)
	}
	c := newChart(steps, peak)
	for i, s := range steps {
		y, labels := float64(chartHeight), []string(nil)
		for kind, n := range counts(s) {
			if n == 0 {
				continue
			}
			height := c.scaleToHeight(n)
			y -= height
			c.Bars = append(c.Bars, barSegment{X: i, Kind: kind + 1, Y: y, Height: height})
			labels = append(labels, names[kind]+": "+formatNumber(n))
		}
		if len(labels) > 0 {
			c.Steps = append(c.Steps, tooltip{i, formatTimeOfDay(s.Begin) + ", " + strings.Join(labels, ", ")})
		}
	}
	return c
}

func newChart(steps []session.ActivityStep, peak int) chart {
	c := chart{Width: max(1, len(steps)), Top: roundUpAxisMax(peak)}
	for i := 0; i < len(steps); i += max(1, len(steps)/chartHours) {
		c.Hours = append(c.Hours, displayTime{Time: steps[i].Begin})
	}
	return c
}

func (c chart) scaleToHeight(n int) float64 { return chartHeight * float64(n) / float64(c.Top) }

// roundUpAxisMax rounds n up to 1, 2 or 5 times a power of ten.
func roundUpAxisMax(n int) int {
	for unit := 1; unit < math.MaxInt/10; unit *= 10 {
		for _, nice := range []int{1, 2, 5} {
			if n <= nice*unit {
				return nice * unit
			}
		}
	}
	return n
}

func formatTimeOfDay(t time.Time) string { return t.UTC().Format("15:04 UTC") }
