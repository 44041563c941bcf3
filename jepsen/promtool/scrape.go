package promtool

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scrapeTime is how long a node may take for its metrics. Prometheus gives it 10 s.
const scrapeTime = 10 * time.Second

// Scrape is what Prometheus gets of all nodes at one moment.
type Scrape struct {
	At     time.Time
	Values map[string]float64 // by name and labels
}

// Get scrapes nodes, whose addresses it takes by name. The nodes are one job of Prometheus.
func Get(nodes map[string]string) (Scrape, error) {
	s := Scrape{time.Now(), map[string]float64{}}
	web := http.Client{Timeout: scrapeTime}
	defer web.CloseIdleConnections()
	for name, addr := range nodes {
		resp, err := web.Get("http://" + addr + "/metrics")
		if err != nil {
			return s, err
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK {
			return s, fmt.Errorf("promtool.Get: %s: %w, %s: %s", name, err, resp.Status, text)
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			at := strings.LastIndexByte(line, ' ')
			if at < 0 || !strings.HasPrefix(line, "eggsfs_") {
				continue
			}
			v, err := strconv.ParseFloat(line[at+1:], 64)
			if err != nil {
				return s, fmt.Errorf("promtool.Get: %s: %q: %w", name, line, err)
			}
			metric, labels, _ := strings.Cut(strings.TrimSuffix(line[:at], "}"), "{")
			series := fmt.Sprintf(`%s{job="eggsfs",instance=%q,%s`, metric, name, labels)
			s.Values[strings.TrimSuffix(series, ",")+"}"] = v
		}
	}
	return s, nil
}

// Sum adds a metric up over all nodes and labels.
func (s Scrape) Sum(metric string) (sum float64) {
	for series, v := range s.Values {
		if strings.HasPrefix(series, metric+"{") {
			sum += v
		}
	}
	return sum
}

// freeBytes is the one gauge that has a direction.
const freeBytes = "eggsfs_disk_free_bytes"

// Lasting is the cluster if it continues for hours as it did between two scrapes. Alerts wait for up to an hour, and
// nobody else should. Counters grow and disks fill up as fast as they did, and all else stays.
func Lasting(before, after Scrape) Series {
	all, took := Series{}, after.At.Sub(before.At).Minutes()
	for series, v := range after.Values {
		metric, _, _ := strings.Cut(series, "{")
		was, known := before.Values[series]
		each := (v - was) / took
		all[series] = Steady(v)
		switch {
		case metric == freeBytes && known:
			all[series] = Line(v, each)
		case counts(metric):
			all[series] = Line(0, max(each, 0))
		}
	}
	return all
}

func counts(metric string) bool {
	suffixes := []string{"_total", "_count", "_sum", "_bucket"}
	return slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(metric, s) })
}
