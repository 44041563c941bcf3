package keyless

import (
	"testing"
	"time"
	"unique"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
)

func TestLastRemoval(t *testing.T) {
	const second = eggs.Time(time.Second)
	file := func(program string, written, deleted eggs.Time) deletion {
		return deletion{written: written * second, at: deleted * second, by: unique.Make(actor.Actor{Program: program})}
	}
	for name, c := range map[string]struct {
		before   deletion
		included bool
	}{
		"across a failover":    {file("rm", 1, 970), true},
		"before a long pause":  {file("rm", 1, 900), false},
		"by another program":   {file("sqlite3", 1, 1000), false},
		"a short-lived file":   {file("rm", 995, 995), false},
		"short-lived, at once": {file("rm", 1000, 1000), true},
	} {
		last := file("rm", 1, 1001)
		line := timeline{deleted: []deletion{c.before, last}, written: []eggs.Time{c.before.written - 1, last.written}}
		if r := line.lastRemoval(); !r.has(last) || r.has(c.before) != c.included || (r.Others == 0) != c.included {
			t.Errorf("%s: %+v", name, r)
		}
	}
}
