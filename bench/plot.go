package main

import (
	"fmt"
	"image/color"
	"io"
	"math"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// The SVG has no background, so it uses mid-tone colours that are readable on white and on black.
var (
	ink    = color.RGBA{R: 0x76, G: 0x7f, B: 0x8c, A: 0xff}
	grid   = color.NRGBA{R: 0x76, G: 0x7f, B: 0x8c, A: 0x40}
	colors = []color.Color{color.RGBA{R: 0xd9, G: 0x6c, B: 0x1e, A: 0xff}, color.RGBA{R: 0x2f, G: 0x81, B: 0xd7, A: 0xff}}
)

const (
	columns     = 2
	chartWidth  = 4.4 * vg.Inch
	chartHeight = 2.7 * vg.Inch
	padding     = 0.18 * vg.Inch
	textSize    = 10
	headroom    = 1.4 // above the highest point, for the legend
)

// drawCharts writes all charts into one SVG, side by side.
func drawCharts(to io.Writer, charts []chart) error {
	rows := (len(charts) + columns - 1) / columns
	canvas := vgsvg.New(columns*chartWidth, font.Length(rows)*chartHeight)
	tiles := draw.Tiles{Rows: rows, Cols: columns, PadX: padding, PadY: padding, PadTop: padding, PadLeft: padding,
		PadRight: padding, PadBottom: padding}
	whole := draw.New(canvas)
	for i, c := range charts {
		p, err := c.plot()
		if err != nil {
			return fmt.Errorf("draw %q: %w", c.Title, err)
		}
		p.Draw(tiles.At(whole, i%columns, i/columns))
	}
	_, err := canvas.WriteTo(to)
	return err
}

func (c chart) plot() (*plot.Plot, error) {
	p := plot.New()
	p.BackgroundColor = nil
	p.Title.Text = c.Title
	p.Title.Padding = vg.Points(textSize)
	p.X.Scale, p.X.Tick.Marker = plot.LogScale{}, c.ticks()
	p.Y.Min, p.Y.Tick.Marker = 0, plot.TickerFunc(shortTicks)
	lines := plotter.NewGrid()
	lines.Vertical.Color, lines.Horizontal.Color = nil, grid
	p.Add(lines)
	for i, curve := range c.Curves {
		points := make(plotter.XYs, len(curve.Points))
		for j, at := range curve.Points {
			points[j] = plotter.XY{X: at.X, Y: at.Y}
			p.Y.Max = max(p.Y.Max, at.Y*headroom)
		}
		line, dots, err := plotter.NewLinePoints(points)
		if err != nil {
			return nil, err
		}
		line.Width, line.Color = vg.Points(2), colors[i%len(colors)]
		dots.Shape = draw.CircleGlyph{}
		dots.Color = line.Color
		dots.Radius = vg.Points(3)
		p.Add(line, dots)
		p.Legend.Add(curve.Name, line, dots)
	}
	p.Legend.Top, p.Legend.Left = true, true
	p.Legend.TextStyle.Color, p.Legend.TextStyle.Font.Size = ink, textSize
	p.Title.TextStyle.Color, p.Title.TextStyle.Font.Size = ink, textSize+1
	for _, axis := range []*plot.Axis{&p.X, &p.Y} {
		axis.Color = ink
		axis.Tick.Color = ink
		axis.Tick.Label.Color = ink
		axis.Tick.Label.Font.Size = textSize
	}
	for _, style := range []*font.Font{
		&p.Title.TextStyle.Font, &p.Legend.TextStyle.Font, &p.X.Tick.Label.Font, &p.Y.Tick.Label.Font,
	} {
		style.Variant = "Sans"
	}
	return p, nil
}

// ticks returns a tick at each measured value.
func (c chart) ticks() plot.ConstantTicks {
	var ticks plot.ConstantTicks
	for _, at := range c.Curves[0].Points {
		ticks = append(ticks, plot.Tick{Value: at.X, Label: short(at.X)})
	}
	return ticks
}

// shortTicks returns the default ticks with abbreviated labels.
func shortTicks(lo, hi float64) []plot.Tick {
	ticks := plot.DefaultTicks{}.Ticks(lo, hi)
	for i := range ticks {
		if !ticks[i].IsMinor() {
			ticks[i].Label = short(ticks[i].Value)
		}
	}
	return ticks
}

// short formats a number with k for thousands and M for millions.
func short(n float64) string {
	text := func(n float64, unit string) string {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", math.Round(n*10)/10), ".0") + unit
	}
	switch {
	case n >= 1e6:
		return text(n/1e6, "M")
	case n >= 1e3:
		return text(n/1e3, "k")
	}
	return text(n, "")
}
