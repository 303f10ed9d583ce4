package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
)

// The SVG is valid XML and contains all titles and measured values.
func TestDrawCharts(t *testing.T) {
	t.Parallel()
	costs := newCosts("CPU by nodes")
	for i, nodes := range []float64{1, 3, 5} {
		costs.Curves[0].Points = append(costs.Curves[0].Points, point{nodes, float64(100 * (i + 2))})
		costs.Curves[1].Points = append(costs.Curves[1].Points, point{nodes, float64(50 * (i + 1))})
	}
	memory := chart{Title: "Memory", Curves: []curve{{Name: "memory", Points: []point{{1e4, 700}, {5e6, 400}}}}}
	var picture bytes.Buffer
	if err := drawCharts(&picture, []chart{costs, memory, costs}); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for d := xml.NewDecoder(bytes.NewReader(picture.Bytes())); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("%v in %s", err, picture.String())
		}
		if s, ok := token.(xml.CharData); ok {
			text.Write(s)
		}
	}
	for _, want := range []string{"CPU by nodes", "Memory", "login", "check", "10k", "5M"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the SVG does not contain %q: %s", want, text.String())
		}
	}
}
