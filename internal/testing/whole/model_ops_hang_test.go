package whole

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/wire"
)

// A disk that hangs is named, and all work goes around it. It needs no repair when it answers again.
func init() {
	op := operation{name: "hanging-disk", by: operator, cost: 2, notIn: flashSeeds, do: (*model).hangDisk}
	features = append(features, feature{operations: []operation{op}, last: func(m *model) {
		if !m.done[op.name] {
			op.do(m)
		}
	}})
}

func (m *model) hangDisk() {
	d := pick(m, m.disks)
	m.note("%s", d)
	m.addDisk(d.server, d.class) // so that every policy still has enough disks
	m.whileHung(d, func() {
		m.await("the status names the disk", func() error {
			st, err := m.client.ClusterStatus(m.ctx)
			m.must(err)
			problems := st.Problems
			if !slices.ContainsFunc(problems, func(p *wire.Problem) bool { return strings.Contains(p.What, d.path()) }) {
				return fmt.Errorf("problems: %v", problems)
			}
			return nil
		})
		m.write()
		m.writeBehind()
		m.checkAllContent()
	})
	m.settle()
	m.touched = nil
}

func (m *model) whileHung(d *testDisk, work func()) {
	answers := make(chan struct{})
	defer close(answers)
	m.hung.Store(d.path(), answers)
	work()
}

// TestHangSeed: `make check` has the fault.
func TestHangSeed(t *testing.T) {
	t.Setenv(modelOpsEnv, "")
	if m := (&model{enabled: enabledBy(hangSeed)}); !m.enables("hanging-disk") {
		t.Errorf("seed %d lacks a hanging disk", hangSeed)
	}
}
