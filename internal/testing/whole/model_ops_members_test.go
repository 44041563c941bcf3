package whole

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// Adding, draining and retiring disks and nodes, and rebalancing.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "add-disk", by: operator, cost: 1, do: func(m *model) { m.addDisk(pick(m, m.Servers), eggs.ClassAny) }},
		{name: "rebalance", by: operator, cost: 2, do: (*model).rebalance},
		{name: "drain-disk", by: operator, cost: 2, do: (*model).drainDisk},
		{name: "replace-node", by: operator, cost: 5, do: (*model).replaceNode},
	}})
}

const maskRetired = 4 // of PutDisk.mask

func (m *model) addDisk(s *Server, class uint8) { m.attach(m.newDisk(s, class)) }

// attach is `eggs disk add`.
func (m *model) attach(d *testDisk) {
	m.note("%s is added", d)
	m.await("the node serves the new disk", func() error {
		reply, err := m.client.CallNode(m.ctx, eggs.NodeID(m.nodeOf(d.server)), wire.MethodAddDisk,
			&wire.AddDisk{Path: d.path(), Class: uint32(d.class)}, func() wire.Message { return &wire.AddDiskReply{} })
		if err != nil { // the call is not repeated when its connection ends, as after a restart
			return err
		}
		if err := reply.(*wire.AddDiskReply).Error.AsError(); !errors.Is(err, eggs.Exist) {
			m.must(err)
		}
		return nil
	})
	m.awaitWritable(d)
}

func (m *model) awaitWritable(d *testDisk) {
	m.await("the disk takes blocks", func() error {
		if !slices.ContainsFunc(m.client.Routes().Disks, func(r *wire.RouteDisk) bool {
			return r.Id == m.idOf(d) && r.Writable
		}) {
			return errors.New("it is not in the routes")
		}
		return nil
	})
}

// rebalance adds a disk to each node while other data fills a quarter of the old ones. So the nodes move many blocks.
func (m *model) rebalance() {
	old := slices.Clone(m.disks)
	for _, d := range old {
		m.fill(d, diskBytes/4)
	}
	for _, s := range m.Servers {
		m.addDisk(s, eggs.ClassAny)
	}
	time.Sleep(10 * time.Second)
	m.meanwhile()
	time.Sleep(10 * time.Second)
	m.note("%q", m.checkStatus().Notes)
	for _, d := range old {
		m.fill(d, 0)
	}
}

// awaitEmpty waits until no file has a block on some disks.
func (m *model) awaitEmpty(ids ...uint64) {
	m.t.Helper()
	var disks []eggs.DiskID
	for _, id := range ids {
		disks = append(disks, eggs.DiskID(id))
	}
	m.await("the disks are empty", func() error {
		left, err := repair.RemainingOn(m.ctx, m.client, disks)
		if err == nil && left != (repair.Remaining{}) {
			err = fmt.Errorf("files left: %+v", left)
		}
		return err
	})
}

func (m *model) retire(disk uint64) {
	m.cdc(putDisk(&wire.DiskFact{Id: disk, Retired: true, Why: "asked for"}, maskRetired))
}

// drainDisk replaces a disk that works.
func (m *model) drainDisk() {
	d := pick(m, m.disks)
	id := m.idOf(d)
	m.addDisk(d.server, d.class)
	m.note("%s is drained", d)
	m.cdc(putDisk(&wire.DiskFact{Id: id, Draining: true}, maskDiskDraining))
	m.meanwhile()
	m.awaitEmpty(id)
	m.retire(id)
	m.restart([]*Server{d.server}, func() { m.dropDisk(d) })
}

// replaceNode adds a node, and drains and removes another.
func (m *model) replaceNode() {
	old := pick(m, m.Servers)
	m.note("%s replaces %s", m.newServer(), old)
	m.must(m.Ready())
	id := m.nodeOf(old)
	m.cdc(putNode(&wire.NodeFact{Id: id, Draining: true}, maskDraining))
	m.meanwhile()
	disks := slices.DeleteFunc(slices.Clone(m.disks), func(d *testDisk) bool { return d.server != old })
	for _, d := range disks {
		m.awaitEmpty(m.idOf(d))
		m.retire(m.idOf(d))
	}
	m.await("the node is removed", func() error {
		_, err := m.client.CDC(m.ctx, &wire.CdcRequest{
			Op: &wire.CdcRequest_RemoveNode{RemoveNode: &wire.RemoveNode{Id: id}},
		})
		return err
	})
	m.must(m.Stop([]*Server{old}))
	m.Servers = slices.DeleteFunc(m.Servers, func(s *Server) bool { return s == old })
	for _, d := range disks {
		m.dropDisk(d)
	}
}
