package web

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

const (
	trendWindow = 24 * time.Hour           // covers nightly jobs, and the default retention of deleted files
	trendLeast  = 5 * time.Minute          // a shorter time is too noisy
	farFuture   = 5 * 365 * 24 * time.Hour // a longer forecast says nothing

	// The chart of space has the past on the left, and as long a future on the right. Its height is in per cent.
	spaceHalf  = 150 // the width of each part, and about the most points that are drawn
	maxColumns = 48  // in the chart of disks; with more disks, a column is the fullest of several
)

// spacePanel is how full the cluster is.
type spacePanel struct {
	Classes   []classPanel
	Content   string   // the files and their size, if known
	Available string   // what df shows, and why that is less than the free space
	Notes     []string // on the nodes whose space is not current
}

// classPanel is how full a storage class is, and will be.
type classPanel struct {
	Name, Text string
	Fill       int // per cent
	Low        bool
	Forecasts  []string
	Unusable   string // what can't be used safely, and where to add disks; "" if that is little
	Usable     int    // per cent

	Past, Future string // as SVG has them
	From, To     string
	WarnAt       int // per cent

	Columns  []diskColumn
	DisksAre string
}

// DiskLimit is the fill in per cent from which a disk's column is marked.
func (classPanel) DiskLimit() int { return metrics.LowSpacePercent }

type diskColumn struct {
	Fill int
	Low  bool
}

func (l *model) space(history *spaceHistory) (p spacePanel) {
	if u := l.known.usage; u != nil {
		p.Content = display.Count(u.Files, "file") + " with " + humanize.IBytes(uint64(max(0, u.Bytes)))
	}
	if n := len(l.st.Spans); n > 0 && !l.st.Spans[n-1].Parity.Inline() {
		largest := l.st.Spans[n-1]
		p.Available = fmt.Sprintf("%s available for large files of %s, as df shows",
			humanize.IBytes(placement.OutlookOf(l.st.Routes, largest).Available), largest.Parity)
	}
	for _, note := range l.m.SpaceNotes() {
		p.Notes = append(p.Notes, sentence(note)+".")
	}
	var nodes []*wire.NodeStatus
	isSettled := !l.m.IsPartial // otherwise the node that seems to need disks may only not report its own
	for _, n := range l.m.Nodes {
		nodes = append(nodes, cmp.Or(n.Report, &wire.NodeStatus{Disks: n.Disks}))
		isSettled = isSettled && (n.Report.GetReady() || n.IsLost)
	}
	routes := health.ExpectedDisks(l.st.Routes)
	for _, c := range health.SpaceOf(health.Input{Map: routes, Nodes: nodes, RootSpans: l.st.Spans}) {
		samples, fill := history.of(c.Class), health.Fill(c.Free, c.Capacity)
		panel := classPanel{
			Name: c.Name, Text: spaceText(c.Free, c.Capacity), Fill: fill, WarnAt: c.WarnAt,
			Forecasts: forecasts(samples, c.Free-c.Unusable, l.now), Usable: 100,
		}
		if share := int(100 * (float64(c.Unusable) / float64(c.Capacity))); share > 0 {
			panel.Usable -= share
			panel.Unusable = humanize.IBytes(c.Unusable) + " of that can't be used safely"
			if isSettled {
				panel.Unusable += ". To use it, add disks to " + c.AddTo + "."
			} else {
				panel.Unusable += " for now."
			}
		}
		panel.WarnAt = min(panel.WarnAt, panel.Usable)
		panel.Low = fill >= panel.WarnAt
		panel.drawHistory(samples, spaceSample{at: l.now, free: c.Free, capacity: c.Capacity})
		panel.drawDisks(c.Fills)
		p.Classes = append(p.Classes, panel)
	}
	return p
}

// trend is the net growth of used space. It is zero if too little is known.
type trend struct {
	over time.Duration
	rate float64 // bytes a second
}

// trendOf returns the trend in a window that ends with the last sample.
func trendOf(samples []spaceSample, window time.Duration) trend {
	if len(samples) == 0 {
		return trend{}
	}
	last := samples[len(samples)-1]
	first := since(samples, last.at.Add(-window-time.Minute/2))[0] // samples are not exactly a minute apart
	over := last.at.Sub(first.at)
	if over.Round(time.Minute) < trendLeast {
		return trend{}
	}
	return trend{over.Round(time.Minute), float64(last.grown-first.grown) / over.Seconds()}
}

// forecasts says when the safe space is used up. It adds the last hour's trend if that is much steeper than the day's.
func forecasts(samples []spaceSample, free uint64, now time.Time) []string {
	day, hour := trendOf(samples, trendWindow), trendOf(samples, time.Hour)
	switch {
	case free == 0:
		return []string{"No safe space is left."}
	case day.over == 0:
		return []string{"A forecast appears " + display.Age(trendLeast) + " after this node's start."}
	case hour.rate > 2*max(day.rate, 0):
		return []string{day.forecast(free, now), hour.forecast(free, now)}
	}
	return []string{day.forecast(free, now)}
}

func (t trend) forecast(free uint64, now time.Time) string {
	period := "the last " + strings.TrimSuffix(display.Age(t.over), " 0 min")
	if t.rate <= 0 {
		return "Used space has not grown in " + period + "."
	}
	rate := fmt.Sprintf("at the rate of %s: %s an hour.", period, humanize.IBytes(uint64(t.rate*time.Hour.Seconds())))
	seconds := float64(free) / t.rate
	if seconds > farFuture.Seconds() {
		return "The free space lasts for years " + rate
	}
	left := time.Duration(seconds) * time.Second
	return fmt.Sprintf("Full in %s (%s) %s", display.Age(left), roughTime(now, left), rate)
}

// roughTime formats a time at some distance from now, with a precision that suits the distance.
func roughTime(now time.Time, distance time.Duration) string {
	layout := time.DateOnly
	switch {
	case distance.Abs() < 12*time.Hour:
		layout = "15:04"
	case distance.Abs() < 48*time.Hour:
		layout = "Mon 15:04"
	}
	return now.Add(distance).Local().Format(layout)
}

func (s spaceSample) percent() float64 { return 100 - 100*float64(s.free)/float64(s.capacity) }

// drawHistory draws the samples up to the present one, and continues them at the day's rate.
func (p *classPanel) drawHistory(samples []spaceSample, present spaceSample) {
	span := trendLeast
	if len(samples) > 0 {
		span = max(span, present.at.Sub(samples[0].at))
	}
	p.From, p.To = roughTime(present.at, -span), roughTime(present.at, span)
	var points []string
	for i := 0; i < len(samples); i += len(samples)/spaceHalf + 1 {
		x := spaceHalf * (1 - present.at.Sub(samples[i].at).Seconds()/span.Seconds())
		points = append(points, fmt.Sprintf("%.0f,%.1f", x, samples[i].percent()))
	}
	here := fmt.Sprintf("%d,%.1f", spaceHalf, present.percent())
	p.Past = "M" + strings.Join(append(points, here), "L")
	if t := trendOf(samples, trendWindow); t.over > 0 { // the browser clips the line at 100 %
		p.Future = fmt.Sprintf("M%sl%d,%.1f", here, spaceHalf, 100*t.rate*span.Seconds()/float64(present.capacity))
	}
}

// drawDisks draws a column for each of the ascending fills, the fullest first.
func (p *classPanel) drawDisks(fills []int) {
	columns, last := min(len(fills), maxColumns), len(fills)-1
	for i := range columns {
		fill := fills[last-i*len(fills)/columns]
		p.Columns = append(p.Columns, diskColumn{fill, fill >= metrics.LowSpacePercent})
	}
	p.DisksAre = display.Count(len(fills), "disk") + ", " + fillRange(fills[0], fills[last])
}

func fillRange(least, most int) string {
	if least == most {
		return fmt.Sprintf("%d %% full", most)
	}
	return fmt.Sprintf("%d to %d %% full", least, most)
}
