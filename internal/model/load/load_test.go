package load

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/wire"
)

func jobKey(job string) Key { return Key{actor.Actor{Job: job}, eggs.Root} }

func wantRows(t *testing.T, report *wire.LoadReport, want ...row) {
	t.Helper()
	var got []row
	for _, m := range report.GetRows() {
		got = append(got, rowFromWire(m))
	}
	if report == nil || !slices.Equal(got, want) {
		t.Errorf("got %v, want the rows %+v", report, want)
	}
}

// TestIntervals: an operation that hangs is in flight in each interval, and counts once. An idle meter is silent.
func TestIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter()
		time.Sleep(time.Second)
		op := m.Begin(jobKey("a"), time.Now())
		for _, d := range []time.Duration{4 * time.Second, 5 * time.Second} {
			time.Sleep(d)
			r := m.Report()
			wantRows(t, r, row{Key: jobKey("a"), busy: d})
			if r.IntervalNs != int64(5*time.Second) {
				t.Errorf("the interval is %d ns", r.IntervalNs)
			}
		}
		time.Sleep(time.Second)
		op.Read, op.Volume = 7, 9
		op.End()
		wantRows(t, m.Report(), row{op.Key, Bytes{Read: 7}, 1, time.Second})
		wantRows(t, m.Report())
		if r := m.Report(); r != nil || len(m.counters) > 0 {
			t.Errorf("an idle meter reports %v, and has %d counters", r, len(m.counters))
		}
	})
}

// TestManyProcesses: 100,000 actors stay within the bounds, hide no heavy job, and are all in the sum.
func TestManyProcesses(t *testing.T) {
	const processes = 100_000
	m := NewMeter()
	for i := range processes {
		op := m.Begin(jobKey(fmt.Sprint(i)), time.Now())
		op.End()
		m.Add(jobKey("heavy"), Bytes{Written: 1000})
	}
	if len(m.counters) > maxKeys {
		t.Errorf("%d counters", len(m.counters))
	}
	rows := m.Report().Rows
	if len(rows) != maxNamedRows+1 || rows[0].Actor.Job != "heavy" {
		t.Fatalf("got %v", rows)
	}
	rest := rows[maxNamedRows]
	if rest.Actor != nil || rest.Ops != processes-maxNamedRows+1 || rest.Volume != uint64(eggs.Root) {
		t.Errorf("the rest is %v", rest)
	}
}

func TestCountingDoesNotAllocate(t *testing.T) {
	m := NewMeter()
	if n := testing.AllocsPerRun(100, func() {
		op := m.Begin(jobKey("a"), time.Now())
		op.End()
	}); n > 0 {
		t.Errorf("%v allocations for an operation", n)
	}
}

func encode(rows ...row) []byte {
	body, _ := (&wire.LoadReport{IntervalNs: 5e9, Sequence: 1, Rows: rowsToWire(rows...)}).MarshalVT()
	return body
}

// TestStore: a connection has only its newest report, for a limited time, and a confined key blames no other volume.
func TestStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Store
		from := &wire.Hello{}
		for _, job := range []string{"a", "b"} {
			if err := s.Put(from, 9, encode(row{Key: jobKey(job), ops: 1})); err != nil {
				t.Fatal(err)
			}
			time.Sleep(keepTime - time.Second)
			wantRows(t, s.Get(from), row{Key: Key{actor.Actor{Job: job}, 9}, ops: 1})
		}
		time.Sleep(2 * time.Second)
		if r := s.Get(from); r != nil || s.bytes != 0 {
			t.Errorf("after its time the store has %v, and %d bytes", r, s.bytes)
		}
	})
}

func TestStoreRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		body []byte
		want eggs.Kind
	}{
		"no interval":    {nil, eggs.Invalid},
		"no message":     {[]byte{0xff}, eggs.Invalid},
		"too many rows":  {encode(make([]row, maxNamedRows+2)...), eggs.Invalid},
		"too many bytes": {make([]byte, maxReportBytes+1), eggs.TooLarge},
	} {
		if err := new(Store).Put(&wire.Hello{}, 0, c.body); eggs.KindOf(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// TestFullStore: the largest reports of all connections are accepted, the later ones as sums. Beyond them it is full.
func TestFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := strings.Repeat("x", 200)
		who := actor.Actor{UID: math.MaxUint32, HasUID: true, Program: text, Job: text}
		large := slices.Repeat([]row{{Key{who, 9}, Bytes{1 << 40, 1 << 40}, 1 << 30, time.Hour}}, maxNamedRows+1)
		var s Store
		var from *wire.Hello
		for body := encode(large...); len(s.reports) < 4000; {
			from = &wire.Hello{}
			if err := s.Put(from, 0, body); err != nil {
				t.Fatal(err)
			}
		}
		wantRows(t, s.Get(from), sumOf(large))
		var err error
		for sum := encode(sumOf(large)); err == nil && s.bytes <= maxStoredBytes; {
			err = s.Put(&wire.Hello{}, 0, sum)
		}
		if eggs.KindOf(err) != eggs.Busy || len(s.reports) < wire.DefaultMaxConns {
			t.Errorf("with %d reports of %d bytes: %v", len(s.reports), s.bytes, err)
		}
	})
}
