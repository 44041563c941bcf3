package web

import (
	"fmt"
	"strings"
)

// A chart is drawn in these units, and stretched to the available space.
const (
	chartStep   = 5 // a minute
	chartHeight = 100
	chartMargin = 3 // so that a line at the top or bottom is not cut
	// chartLeast is how many minutes a chart shows at least. While fewer are known, its beginning is empty.
	chartLeast = 10
)

// chart is a small picture of the last hour: two lines on one scale.
type chart struct {
	Name  string
	Lines []line
	Text  string // what it shows, for screen readers
	Box   string // the part of the hour that is drawn, as SVG has it
	From  string
	Most  string
	Note  string
	Warn  string
}

type line struct {
	Name, Now string
	Path      string // as SVG has it
	Area      string // below it
}

// series is one value per minute.
type series struct {
	name string
	of   func(*minute) float64
}

// charts draws what nodes did in the last hour. There are none when no node reports.
func (h *hour) charts() []chart {
	if h.known == 0 {
		return nil
	}
	operations := h.chart("Operations", perSecond,
		series{"queries", func(m *minute) float64 { return float64(m.queries) / 60 }},
		series{"changes", func(m *minute) float64 { return float64(m.changes) / 60 }})
	operations.Warn = h.failed(false)
	if text := h.failed(true); text != "" { // expected while groups are formed and leaders move
		operations.Note = "While nodes were starting, " + text + "; clients retry."
	}
	throughput := h.chart("Throughput", bytesPerSecond,
		series{"read", func(m *minute) float64 { return float64(m.read) / 60 }},
		series{"written", func(m *minute) float64 { return float64(m.written) / 60 }})
	latency := h.chart("Latency", micros,
		series{"queries", func(m *minute) float64 { return float64(m.slowQueries) }},
		series{"changes", func(m *minute) float64 { return float64(m.slowChanges) }})
	latency.Note = "p99"
	if len(h.nodes) > 1 {
		latency.Note += " of the slowest node"
	}
	return []chart{operations, throughput, latency}
}

func (h *hour) chart(name string, show func(float64) string, all ...series) chart {
	first := hourMinutes - h.known
	begin := min(first, hourMinutes-chartLeast)
	c := chart{
		Name: name, From: h.at(begin),
		Box: fmt.Sprintf("%d 0 %d %d", begin*chartStep, (hourMinutes-1-begin)*chartStep, chartHeight),
	}
	scale, text := 0.0, []string{}
	for _, s := range all {
		most, when := 0.0, hourMinutes-1
		for i := first; i < hourMinutes; i++ {
			if v := s.of(&h.minutes[i]); v > most {
				most, when = v, i
			}
		}
		if most > scale {
			scale, c.Most = most, fmt.Sprintf("peak %s at %s", show(most), h.at(when))
		}
		now := show(s.of(&h.minutes[hourMinutes-1]))
		c.Lines = append(c.Lines, line{Name: s.name, Now: now})
		text = append(text, fmt.Sprintf("%s %s in the last minute, peak %s (%s)", s.name, now, show(most),
			h.at(when)))
	}
	c.Text = fmt.Sprintf("%s since %s: %s", name, h.at(first), strings.Join(text, "; "))
	for i, s := range all {
		c.Lines[i].Path = h.path(s, scale)
	}
	c.Lines[0].Area = fmt.Sprintf("%sV%dH%dZ", c.Lines[0].Path, chartHeight, first*chartStep)
	return c
}

// path draws a line from the first minute that is known.
func (h *hour) path(s series, scale float64) string {
	var b strings.Builder
	for i := hourMinutes - h.known; i < hourMinutes; i++ {
		y := float64(chartHeight - chartMargin)
		if scale > 0 {
			y -= s.of(&h.minutes[i]) / scale * (chartHeight - 2*chartMargin)
		}
		if b.Len() == 0 {
			fmt.Fprintf(&b, "M%d,%.0f", i*chartStep, y)
			if h.known == 1 {
				b.WriteString("h-1") // a point is not drawn
			}
			continue
		}
		fmt.Fprintf(&b, "L%d,%.0f", i*chartStep, y)
	}
	return b.String()
}
