package mirrorcmd

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
)

// mirrorMeter shows how far a round is: on a terminal by a line that is rewritten, elsewhere by a line every 10 s.
type mirrorMeter struct {
	last atomic.Pointer[mirror.Progress]
	bars atomic.Pointer[mpb.Progress] // while a terminal shows a round
}

func (m *mirrorMeter) set(p mirror.Progress) { m.last.Store(&p) }

// show shows a new round of the volume at p until stop is called.
func (m *mirrorMeter) show(ctx context.Context, o *cli.Options, p string) (stop func()) {
	m.set(mirror.Progress{})
	line := func(took time.Duration) string { return cli.Quoted(p) + ": " + roundProgress(*m.last.Load(), took) }
	if !o.OnTerminal() {
		return cli.LogProgress(ctx, o, line)
	}
	began, bars := time.Now(), mpb.New(mpb.WithOutput(os.Stderr))
	bar := bars.New(0, mpb.NopStyle(), mpb.PrependDecorators(decor.Any(func(decor.Statistics) string {
		return line(time.Since(began))
	})))
	m.bars.Store(bars)
	return func() {
		m.bars.Store(nil)
		bar.Abort(true)
		bars.Wait()
	}
}

// Write prints a message, above the line of progress if there is one.
func (m *mirrorMeter) Write(text []byte) (int, error) {
	if bars := m.bars.Load(); bars != nil {
		return display.NewWriter(bars).Write(text)
	}
	return display.Stderr.Write(text)
}

func roundProgress(p mirror.Progress, took time.Duration) string {
	if p.TotalFiles == 0 {
		return "comparing the trees"
	}
	transferred := p.Transferred()
	return fmt.Sprintf("%s of %s, %s of %s, %s transferred at %s", humanize.Comma(p.Files),
		display.Count(p.TotalFiles, "file"), humanize.IBytes(uint64(p.Bytes)), humanize.IBytes(uint64(p.TotalBytes)),
		humanize.IBytes(uint64(transferred)), cli.Speed(transferred, took))
}

// roundRow is the JSON of a finished round.
type roundRow struct {
	cli.PathField
	Snapshot    string          `json:"snapshot"`
	AsOf        *time.Time      `json:"as_of"`
	Seconds     float64         `json:"seconds"`
	Resumed     bool            `json:"resumed"`
	Written     int64           `json:"written"`
	Updated     int64           `json:"updated"`
	Removed     int64           `json:"removed"`
	Transferred int64           `json:"transferred_bytes"`
	Shared      int64           `json:"shared_bytes"`
	Failed      []cli.PathField `json:"failed"`
	Saved       []string        `json:"saved_snapshots,omitempty"`    // of the replica, with what the round discarded
	Leftover    []string        `json:"leftover_snapshots,omitempty"` // of the source, which its key may not remove
}

// printRound prints one line about a finished round of the volume at p.
func printRound(o *cli.Options, p string, r mirror.Report, took time.Duration) error {
	asOf := cli.TimeUnlessZero(r.Time)
	if o.JSON() {
		return cli.PrintJSONLine(roundRow{
			cli.FieldOf(p), r.Name, asOf, took.Seconds(), r.Resumed, r.Written, r.Updated, r.Removed, r.Transferred,
			r.Shared, replicaPaths(p, r.Failed), r.Saved, r.Leftover,
		})
	}
	except := ""
	if len(r.Failed) > 0 {
		except = ", except for " + display.Count(len(r.Failed), "unreadable file")
	}
	o.Say("%s: up to date as of %s%s: %s written, %s updated, %s removed, %s transferred in %s", cli.Quoted(p),
		cli.FormatSeconds(asOf), except, humanize.Comma(r.Written), humanize.Comma(r.Updated),
		humanize.Comma(r.Removed),
		humanize.IBytes(uint64(r.Transferred)), took.Round(time.Millisecond))
	return nil
}
