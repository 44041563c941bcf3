package cli

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"eggsfs/internal/display"
)

// fileCost is the fixed cost of copying a file, expressed in bytes. It is used to estimate the remaining time.
const fileCost = 256 << 10

// tally counts a copy of many files, and shows it on a terminal.
type tally struct {
	began       time.Time
	files       atomic.Int64 // copied, or there already
	bytes       atomic.Int64 // copied
	same        atomic.Int64 // files that were there already
	sameBytes   atomic.Int64
	wantedFiles atomic.Int64 // all that were found
	wantedBytes atomic.Int64
	counted     atomic.Bool // nothing more will be found

	Bars *mpb.Progress // nil without a terminal
	bar  *mpb.Bar
}

const tallySteps = 1000 // of the bar

func NewTally(o *Options) *tally {
	t := &tally{began: time.Now()}
	if o.OnTerminal() {
		t.Bars = mpb.New(mpb.WithOutput(os.Stderr), mpb.WithWidth(20))
		t.bar = t.Bars.AddBar(tallySteps, mpb.AppendDecorators(decor.Any(func(decor.Statistics) string {
			return t.Text(time.Since(t.began))
		})))
	}
	return t
}

// Want adds to what is to be copied.
func (t *tally) Want(files, bytes int64) {
	t.wantedFiles.Add(files)
	t.wantedBytes.Add(bytes)
}

// Counted notes that nothing more will be found.
func (t *tally) Counted() { t.counted.Store(true) }

// Add counts what is copied.
func (t *tally) Add(files, bytes int64) {
	t.files.Add(files)
	t.bytes.Add(bytes)
	if t.bar != nil {
		t.bar.SetCurrent(min(int64(t.done()*tallySteps), tallySteps-1))
	}
}

// Skip counts a file that is there already.
func (t *tally) Skip(bytes int64) {
	t.same.Add(1)
	t.sameBytes.Add(bytes)
	t.Add(1, 0)
}

// done is the part that is copied of what was not there already.
func (t *tally) done() float64 {
	if !t.counted.Load() {
		return 0
	}
	same := t.same.Load()
	done := t.bytes.Load() + (t.files.Load()-same)*fileCost
	all := t.wantedBytes.Load() - t.sameBytes.Load() + (t.wantedFiles.Load()-same)*fileCost
	if all <= 0 {
		return 1
	}
	return min(float64(done)/float64(all), 1)
}

// Text is one line about the copy.
func (t *tally) Text(took time.Duration) string {
	size := func(n int64) string { return humanize.IBytes(uint64(n)) }
	files, bytes, done := t.files.Load(), t.bytes.Load(), t.done()
	line := display.Count(files, "file")
	if all := t.wantedFiles.Load(); t.counted.Load() && all > files {
		line = fmt.Sprintf("%s of %s", humanize.Comma(files), display.Count(all, "file"))
	}
	if same := t.same.Load(); same > 0 {
		line += fmt.Sprintf(" (%s there already)", humanize.Comma(same))
	}
	line += ", " + size(bytes)
	if all := t.wantedBytes.Load() - t.sameBytes.Load(); t.counted.Load() && all > bytes {
		line += " of " + size(all)
	}
	line += ", " + Speed(bytes, took)
	if done > 0 && done < 1 && took > 2*time.Second {
		left := time.Duration(float64(took) * (1 - done) / done)
		line += fmt.Sprintf(", %s left", left.Round(time.Second))
	}
	return line
}

// Stop leaves the last line on the terminal.
func (t *tally) Stop() {
	if t.Bars != nil {
		if t.done() == 1 {
			t.bar.SetCurrent(tallySteps)
		}
		t.bar.Abort(false) // does nothing when it is full
		t.Bars.Wait()
	}
}
