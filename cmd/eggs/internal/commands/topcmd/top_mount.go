package topcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/metrics"
)

// mountSample is a sample of a mount's metrics.
type mountSample struct {
	at      time.Time
	samples metrics.Samples
}

// maxMountSample bounds the answer of a mount, in bytes: a few kilobytes.
const maxMountSample = 1 << 20

// direct is for addresses of the cluster's own network, to which no proxy of the environment leads.
var direct = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// sampleMount fetches the metrics of a mount.
func sampleMount(ctx context.Context, addr string) (*mountSample, error) {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return nil, cli.Usage(fmt.Errorf("--mount %s: must be HOST:PORT", addr))
	}
	ctx, cancel := context.WithTimeout(ctx, cli.FirstAnswer)
	defer cancel()
	fail := func(kind eggs.Kind, err error) error {
		return &eggs.Error{Op: "eggs.Top", Name: addr, Kind: kind, Err: err}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/api/mount", nil)
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("--mount %s: %w", addr, err))
	}
	resp, err := direct.Do(req)
	if err != nil {
		return nil, fail(eggs.Unavailable, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fail(eggs.Unsupported, errors.New("no mount answers there: is it the address of its --metrics?"))
	}
	w := &mountSample{at: time.Now()}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxMountSample)).Decode(&w.samples); err != nil {
		return nil, fail(eggs.Invalid, err)
	}
	return w, nil
}

// mountReport is what a mount did between two samples. Rates are per second.
type mountReport struct {
	Operations  []mountOperation `json:"operations"`
	Read        float64          `json:"read_bytes_per_second"`
	Written     float64          `json:"written_bytes_per_second"`
	CacheHits   float64          `json:"cache_hits_per_second"`
	CacheMisses float64          `json:"cache_misses_per_second"`
	Hedged      float64          `json:"hedged_reads_per_second"`
	Rebuilt     float64          `json:"rebuilt_reads_per_second"`
	Pending     float64          `json:"changes_behind"`
}

type mountOperation struct {
	Name    string  `json:"name"`
	Rate    float64 `json:"per_second"`
	Mean    float64 `json:"mean_seconds"`
	Slowest float64 `json:"slowest_seconds"` // p99
}

func mountReportOf(before, after *mountSample) mountReport {
	earlier := map[string]metrics.Sample{}
	for _, s := range before.samples {
		earlier[fmt.Sprint(s.Name, s.Labels)] = s
	}
	r := mountReport{Operations: []mountOperation{}}
	rates := map[string]*float64{
		metrics.MountRead.Name: &r.Read, metrics.MountWritten.Name: &r.Written,
		metrics.MountCacheHits.Name: &r.CacheHits, metrics.MountCacheMiss.Name: &r.CacheMisses,
		metrics.MountHedged.Name: &r.Hedged, metrics.MountRebuilt.Name: &r.Rebuilt,
	}
	seconds := after.at.Sub(before.at).Seconds()
	for _, s := range after.samples {
		was := earlier[fmt.Sprint(s.Name, s.Labels)]
		if to := rates[s.Name]; to != nil {
			*to = max(s.Value-was.Value, 0) / seconds
		}
		switch s.Name {
		case metrics.MountBehind.Name:
			r.Pending = s.Value
		case metrics.MountTime.Name:
			c := s.Counts().Since(was.Counts())
			if n := c.Total(); n > 0 && len(s.Labels) == 1 && s.Value >= was.Value {
				r.Operations = append(r.Operations, mountOperation{
					Name: s.Labels[0], Rate: float64(n) / seconds, Mean: c.Mean().Seconds(),
					Slowest: c.Slowest(100).Seconds(),
				})
			}
		}
	}
	return r
}

func (r mountReport) print(out io.Writer) error {
	size := func(v float64) string { return humanize.IBytes(uint64(v)) }
	fmt.Fprintf(out, "read %s/s, written %s/s; %.0f changes not durable yet\n",
		size(r.Read), size(r.Written), r.Pending)
	fmt.Fprintf(out, "cache: %.3g hits/s, %.3g misses/s; %.3g hedged reads/s, %.3g/s reconstructed from parity\n\n",
		r.CacheHits, r.CacheMisses, r.Hedged, r.Rebuilt)
	w := tabwriter.NewWriter(out, 0, 1, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "OPERATION\tPER SECOND\tMEAN\tP99\t")
	for _, op := range r.Operations {
		fmt.Fprintf(w, "%s\t%.3g\t%s\t%s\t\n", op.Name, op.Rate, brief(op.Mean), brief(op.Slowest))
	}
	return w.Flush()
}
