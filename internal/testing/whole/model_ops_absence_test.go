package whole

import (
	"fmt"
	"time"

	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// A disk is away for longer than retire-after, while users work and its blocks are rebuilt. When it returns it serves
// without a command. checkNothingLeaks finds the blocks that it has kept needlessly.
func init() {
	op := operation{name: "absent-disk", by: operator, cost: 3, notIn: presentSeeds, do: (*model).absentDisk}
	features = append(features, feature{operations: []operation{op}, last: func(m *model) {
		if !m.done[op.name] {
			op.do(m)
		}
	}})
}

func (m *model) absentDisk() {
	d := pick(m, m.disks)
	id := m.idOf(d)
	m.note("%s", d)
	m.addDisk(d.server, d.class) // so that every policy still has enough disks
	m.setRetireAfter(5 * time.Second)
	plugIn := m.unplug(d)
	m.awaitAbsent(id, true)
	m.meanwhile()
	m.checkAllContent()
	if m.rng.IntN(2) == 0 {
		m.await("its blocks are rebuilt", func() error { return m.damage(anyVersion) })
		m.meanwhile()
	}
	plugIn()
	m.awaitAbsent(id, false)
	m.setRetireAfter(time.Hour)
	m.awaitWritable(d)
	m.meanwhile()
}

func (m *model) setRetireAfter(d time.Duration) {
	m.cdc(&wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{RetireAfterNs: int64(d)}}})
}

func (m *model) awaitAbsent(disk uint64, absent bool) {
	m.await(fmt.Sprint("the disk's fact has absent=", absent), func() error {
		if f := clusterfacts.Disk(m.facts(), disk); f.Retired || f.Absent != absent {
			return fmt.Errorf("it is %v", f)
		}
		return nil
	})
}
