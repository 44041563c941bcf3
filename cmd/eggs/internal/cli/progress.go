package cli

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"

	"eggsfs/internal/backoff"
)

// Progress shows how far a copy is: by a bar on a terminal, by a line every 10 s elsewhere, and not at all with -q or
// -o json.
type Progress struct {
	bars *mpb.Progress
	bar  *mpb.Bar
	say  func(format string, a ...any)
	name string
	done int64
	last time.Time
}

// OnTerminal reports whether messages go to a terminal.
func (o *Options) OnTerminal() bool {
	return !o.Quiet && !o.JSON() && term.IsTerminal(int(os.Stderr.Fd()))
}

func (o *Options) Progress(name string, size int64) *Progress {
	name = Quoted(name)
	p := &Progress{name: name, say: o.Say, last: time.Now()}
	if !o.OnTerminal() {
		return p
	}
	p.bars = mpb.New(mpb.WithOutput(os.Stderr), mpb.WithWidth(40))
	total, began := max(size, 0), time.Now()
	p.bar = p.bars.AddBar(total, mpb.PrependDecorators(decor.Name(name+" ")),
		mpb.AppendDecorators(decor.CountersKibiByte("% .1f / % .1f"), decor.Any(func(s decor.Statistics) string {
			return "  " + Speed(s.Current, time.Since(began))
		})))
	return p
}

func (p *Progress) Write(b []byte) (int, error) {
	p.done += int64(len(b))
	if p.bar != nil {
		p.bar.IncrBy(len(b))
	} else if now := time.Now(); now.Sub(p.last) >= ProgressEvery {
		p.last = now
		p.say("%s: %d MiB", p.name, p.done>>20)
	}
	return len(b), nil
}

func (p *Progress) Stop() {
	if p.bar != nil {
		p.bar.SetTotal(-1, true) // does nothing when the size was known
		p.bar.Abort(false)       // does nothing when it is full
		p.bars.Wait()
	}
}

// Speed is a rate of bytes in words. A shorter time than a second counts as one.
func Speed(bytes int64, took time.Duration) string {
	return humanize.IBytes(uint64(float64(bytes)/max(took.Seconds(), 1))) + "/s"
}

// ProgressEvery is how often long work says how far it is, where there is no bar. Tests raise it.
var ProgressEvery = 10 * time.Second

// LogProgress prints a line of progress every 10 s until stop is called.
func LogProgress(ctx context.Context, o *Options, line func(took time.Duration) string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	began := time.Now()
	var wg sync.WaitGroup
	wg.Go(func() {
		for backoff.Sleep(ctx, ProgressEvery) {
			o.Say("%s", line(time.Since(began)))
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// Fraction shows how much of long work is done: by a bar on a terminal, by a line every 10 s elsewhere.
func Fraction(o *Options, name string) (show func(done float64), stop func()) {
	const steps = 1000
	if !o.OnTerminal() {
		last := time.Now()
		return func(done float64) {
			if time.Since(last) >= ProgressEvery {
				last = time.Now()
				o.Say("%s: %.0f %%", name, done*100)
			}
		}, func() {}
	}
	bars := mpb.New(mpb.WithOutput(os.Stderr), mpb.WithWidth(40))
	bar := bars.AddBar(steps, mpb.PrependDecorators(decor.Name(name+" ")),
		mpb.AppendDecorators(decor.Percentage(), decor.Name("  "), decor.Elapsed(decor.ET_STYLE_GO)))
	return func(done float64) { bar.SetCurrent(min(int64(done*steps), steps-1)) }, func() {
		bar.Abort(true)
		bars.Wait()
	}
}
