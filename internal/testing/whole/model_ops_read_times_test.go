package whole

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Access times. A read reaches all names of a file, also during a fault, and changes nothing else. The checks of named
// snapshots and mirrors see that those stay as they are.
func init() {
	features = append(features, feature{
		operations: []operation{{name: "read-old", notIn: focusedSeeds, do: (*model).readOldFile}},
		last:       (*model).readOldFile,
	})
}

// readOldFile backdates a file's access time, and reads the file.
func (m *model) readOldFile() {
	v, ok := m.someVersion(isCurrent)
	if !ok {
		return
	}
	names := []version{v}
	if v.counted {
		m.awaitDrops(func(l version) bool { return l.anchor == v.anchor })
		names = m.countedBy(v.anchor)
	}
	m.note("%s", v.path)
	m.touched = []string{}
	old := eggs.TimeOf(time.Now().AddDate(0, -6, 0))
	before, err := m.client.SetAttr(m.ctx, m.fileOf(v), client.SetAttr{Atime: &old})
	m.must(err)
	m.checkContent(v)
	deadline := time.Now().Add(2 * time.Minute)
	for _, name := range names {
		a := before
		for a.Atime == old && time.Now().Before(deadline) {
			time.Sleep(time.Second)
			a, err = m.client.Stat(m.ctx, name.id)
			m.must(err)
		}
		if time.Since(a.Atime.Std()) > time.Hour || a.Ctime != before.Ctime || a.Mtime != before.Mtime {
			m.failf("a read of %s must advance only the access time of %s: %+v became %+v", v.path, name.path, before, a)
		}
	}
}
