package whole

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Links with a limited rate. They make work slower, and nothing else: every operation succeeds, and every span has the
// layout of its policy. A run has each of these faults that its seed enables at least once.
func init() {
	for _, op := range []operation{
		{name: "full-link", by: operator, cost: 5, notIn: fastLinkSeeds, do: (*model).fullLinks},
		{name: "slow-link", by: operator, cost: 5, notIn: fastLinkSeeds, do: (*model).slowLink},
	} {
		features = append(features, feature{operations: []operation{op}, last: func(m *model) {
			if !m.done[op.name] {
				op.do(m)
			}
		}})
	}
}

const (
	slowRate     = 60_000  // bytes/s: a large file of the model takes 20 s
	fullRate     = 625_000 // bytes/s, of which a stream gets about slowRate
	otherStreams = 9       // that fill a link in each direction
	otherPort    = ":9"
)

// slowLink limits the link of one node, or of the client.
func (m *model) slowLink() {
	hosts := []string{m.host}
	for _, s := range m.Servers {
		hosts = append(hosts, s.host.IP)
	}
	host := pick(m, hosts)
	m.onLimitedLinks(func() (undo func()) {
		m.note("%s has a slow link", host)
		m.Net.SetRate(host, slowRate)
		return func() { m.Net.SetRate(host, 0) }
	})
}

// fullLinks has other traffic fill the links of all nodes.
func (m *model) fullLinks() {
	m.onLimitedLinks(func() (undo func()) {
		m.note("all nodes have full links")
		var conns []net.Conn
		var traffic sync.WaitGroup
		for _, s := range m.Servers {
			m.Net.SetRate(s.host.IP, fullRate)
		}
		for i, from := range m.Servers {
			conns = append(conns, m.flood(from, m.Servers[(i+1)%len(m.Servers)], &traffic)...)
		}
		return func() {
			for _, c := range conns {
				c.Close()
			}
			traffic.Wait()
			for _, s := range m.Servers {
				m.Net.SetRate(s.host.IP, 0)
			}
		}
	})
}

// flood sends bytes between the hosts of two nodes, until the returned connections are closed.
func (m *model) flood(from, to *Server, traffic *sync.WaitGroup) (conns []net.Conn) {
	ln, err := to.host.Listen(to.host.IP + otherPort)
	m.must(err)
	defer ln.Close()
	zeros := make([]byte, 16<<10)
	for range otherStreams {
		out, err := from.host.Dial(m.ctx, to.host.IP+otherPort)
		m.must(err)
		in, err := ln.Accept()
		m.must(err)
		conns = append(conns, out, in)
		traffic.Go(func() { _, _ = io.Copy(io.Discard, in) })
		traffic.Go(func() {
			for err := error(nil); err == nil; {
				_, err = out.Write(zeros)
			}
		})
	}
	return conns
}

// onLimitedLinks rebuilds a disk while limit is in effect. Beside that it runs each kind of transfer, in random order.
func (m *model) onLimitedLinks(limit func() (undo func())) {
	lost := m.replaceLostDisk()
	time.Sleep(10 * time.Second) // for clients to try the disks of the restarted node again
	undo := limit()
	m.retire(lost)
	work := []operation{
		{name: "write", do: (*model).write},
		{name: "write-behind", do: (*model).writeBehind},
		{name: "mirror", do: (*model).mirrorRound},
		{name: "backup", do: (*model).backUp},
		{name: "others", do: (*model).meanwhile},
	}
	for _, i := range m.rng.Perm(len(work)) {
		m.note("on limited links: %s", work[i].name)
		work[i].do(m)
		m.checkNewLayouts()
	}
	m.awaitEmpty(lost)
	undo()
	m.touched = nil
}

// writeBehind writes files through a client with write-behind, on the same host as the model's client.
func (m *model) writeBehind() {
	writer, _, err := m.ClientWith(m.ctx, client.Config{
		KeyFile: m.key(), Timeout: 2 * time.Minute, WriteBehind: true, Network: m.Net.Host(m.host),
	})
	m.must(err)
	usual, dir := m.client, pick(m, modelDirs)
	m.client = writer
	for _, name := range modelNames {
		m.publish(dir+"/"+name, version{}, 0, m.content())
	}
	m.client = usual
	m.note("%d changes are pending", writer.Pending())
	m.must(writer.Sync(m.ctx))
	m.must(writer.Close())
}

// checkNewLayouts fails the run if the present step has stored a span narrower than its policy.
func (m *model) checkNewLayouts() {
	for _, v := range m.all(func(v version) bool { return m.seen[v.id].spans == nil }) {
		for _, s := range m.spansOf(v) {
			if s.Want != (eggs.Parity{}) {
				m.failf("%s (%v) was stored as %s instead of %s", v.path, v.id, s.Parity, s.Want)
			}
		}
	}
}

// TestLinkSeed: `make check` has both faults.
func TestLinkSeed(t *testing.T) {
	t.Setenv(modelOpsEnv, "")
	if m := (&model{enabled: enabledBy(linkSeed)}); !m.enables("full-link") || !m.enables("slow-link") {
		t.Errorf("seed %d lacks a fault of links", linkSeed)
	}
}
