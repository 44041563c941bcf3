package acceptance

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	ledgerFile    = "ledger.jsonl"
	ledgerVersion = 1
)

// record is a line of the ledger. One field is set.
type record struct {
	Run    *header     `json:"run,omitempty"`
	File   *file       `json:"file,omitempty"`
	Outage *outage     `json:"outage,omitempty"` // at its beginning, and again at its end
	Damage *diskDamage `json:"damage,omitempty"`
	// Failed is a check of the history, which a later verification can't repeat.
	Failed *check.Verdict `json:"failed,omitempty"`
	// Removed says that the run has passed, and that the removal of its directory has begun.
	Removed bool `json:"removed,omitempty"`
}

// header describes a run.
type header struct {
	Version   int       `json:"version"`
	Started   time.Time `json:"started"`
	Cluster   uint64    `json:"cluster"`
	Addresses []string  `json:"addresses"`
	KeyFile   string    `json:"key_file"`
	Dir       string    `json:"directory"`
	// Before is what the nodes reported at the start.
	Before baseline `json:"before"`
}

// file is a written file. Its path is relative to the run's directory.
type file struct {
	Path    string    `json:"path"`
	Size    int64     `json:"size"`
	Sum     uint64    `json:"crc64"`
	Time    time.Time `json:"time"`
	Unknown bool      `json:"unknown,omitempty"` // it was not acknowledged, so it may be absent
	// Blocks are the ids of its blocks just after the write. A block that is moved or rebuilt gets another id.
	Blocks []uint64 `json:"blocks,omitempty"`
}

// diskDamage is a finding against a disk. It is kept, because repair removes it from the cluster.
type diskDamage struct {
	Disk string `json:"disk"`
	What string `json:"what"`
}

// ledger appends to a ledger file, which it has locked. It is safe for concurrent use.
type ledger struct {
	file *os.File

	mu  sync.Mutex
	err error // the first
}

// openLedger opens the ledger of an output directory, with os.O_CREATE a new one.
func openLedger(out string, flags int) (*ledger, error) {
	f, err := os.OpenFile(filepath.Join(out, ledgerFile), os.O_RDWR|os.O_APPEND|flags, 0o644)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = errors.New("its run or a verification is still in progress")
	}
	if err == nil {
		_, err = f.WriteString("\n") // ends a torn record
	}
	for dir, last := out, ""; err == nil && dir != last; dir, last = filepath.Dir(dir), dir {
		syncDir(dir)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("open %s: %w", f.Name(), err)
	}
	return &ledger{file: f}, nil
}

// syncDir makes the names in a directory durable. One that can't be opened was not made by this run.
func syncDir(dir string) {
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync() // some file systems refuse it
		d.Close()
	}
}

// add returns when a record is durable, or has failed.
func (l *ledger) add(r record) {
	line, err := json.Marshal(r)
	if err == nil {
		_, err = l.file.Write(append(line, '\n'))
	}
	if err == nil {
		err = l.file.Sync()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = cmp.Or(l.err, err)
}

func (l *ledger) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// contents are the records of a ledger.
type contents struct {
	header
	files   []file
	outages []outage
	damage  []diskDamage
	failed  []check.Verdict
	removed bool
	skipped int // damaged lines
}

func (l *ledger) read() (*contents, error) {
	c := &contents{}
	at := map[string]int{} // index in c.outages
	lines := bufio.NewScanner(io.NewSectionReader(l.file, 0, 1<<62))
	lines.Buffer(nil, 64<<20) // a header of 100,000 disks
	for lines.Scan() {
		var r record
		switch {
		case len(lines.Bytes()) == 0:
		case json.Unmarshal(lines.Bytes(), &r) != nil:
			c.skipped++
		case r.Run != nil:
			c.header = *r.Run
		case r.File != nil:
			c.files = append(c.files, *r.File)
		case r.Outage != nil:
			key := fmt.Sprint(r.Outage.Subject, r.Outage.Begin.UnixNano())
			if i, known := at[key]; known {
				c.outages[i] = *r.Outage
			} else {
				at[key], c.outages = len(c.outages), append(c.outages, *r.Outage)
			}
		case r.Failed != nil:
			c.failed = append(c.failed, *r.Failed)
		case r.Damage != nil:
			c.damage = append(c.damage, *r.Damage)
		}
		c.removed = c.removed || r.Removed
	}
	err := lines.Err()
	if err == nil && (c.Version != ledgerVersion || c.Dir == "") {
		err = fmt.Errorf("it does not begin with a run of version %d", ledgerVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", l.file.Name(), err)
	}
	return c, nil
}

// account is the workload.Ledger of one workload. It spreads the workload's space over the run's time, so that files
// are being written whenever the power fails.
type account struct {
	ledger *ledger
	space  int64 // bytes
	time   time.Duration
	locate func(path string) (blocks []uint64)

	mu           sync.Mutex
	began        time.Time
	reserved     int64
	files, bytes int64 // acknowledged
}

func (a *account) Reserve(size int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.began.IsZero() {
		a.began = time.Now()
	}
	due := float64(a.space) * float64(time.Since(a.began)) / float64(a.time)
	if float64(a.reserved) > due || a.reserved+int64(size) > a.space {
		return false
	}
	a.reserved += int64(size)
	return true
}

func (a *account) Add(path string, write history.Event) {
	f := &file{Path: path, Size: write.Size, Sum: write.Sum, Time: time.Now(), Unknown: write.Outcome != history.OK}
	if !f.Unknown {
		f.Blocks = a.locate(path)
	}
	a.ledger.add(record{File: f})
	a.mu.Lock()
	defer a.mu.Unlock()
	if !f.Unknown {
		a.files, a.bytes = a.files+1, a.bytes+f.Size
	}
}

func (a *account) acknowledged() (files, bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.files, a.bytes
}
