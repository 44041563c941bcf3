package load

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
)

func TestRefusalsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, long := NewMeter(), strings.Repeat("p", 300)
		for i := range 2000 {
			m.Refusals.Count(eggs.InodeID(i/2), long)
			m.Add(Key{Actor: actor.Actor{UID: uint32(i), HasUID: true, Program: long, Job: long}}, Bytes{Read: 1 << 40})
		}
		body, err := m.Report().MarshalVT()
		if err != nil || len(body) > maxReportBytes || len(m.Refusals.Rows()) > 0 {
			t.Fatalf("a report of %d bytes (%v) leaves %v", len(body), err, m.Refusals.Rows())
		}
		var node Refusals
		node.Add(RefusedIn(body)...)
		time.Sleep(RefusalLife - 1)
		node.Count(999, long)
		time.Sleep(time.Nanosecond)
		if rows := node.Rows(); len(rows) != 1 || rows[0].Count != 3 {
			t.Errorf("rows %v, want one with the count 3", rows)
		}
	})
}
