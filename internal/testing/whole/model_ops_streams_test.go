package whole

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/wire"
)

// Concurrent streams to hard disks. The disks stay, so later operations run on a mixed cluster.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "hard-disk-streams", by: operator, cost: 5, notIn: flashSeeds, do: (*model).streamToHardDisks},
	}})
}

// streamToHardDisks adds a hard disk to each node, and writes two files to them in turn, with memory for one shortened
// span each. The files exceed maxContent, so they are destroyed at the end.
func (m *model) streamToHardDisks() {
	const dirName, span, size = "streams", 6 << 20, 7 << 20
	for _, s := range m.Servers {
		m.addDisk(s, eggs.ClassHDD)
	}
	c, _, err := m.ClientWith(m.ctx, client.Config{KeyFile: m.key(), Timeout: 2 * time.Minute, StreamMemory: 3 * span})
	m.must(err)
	defer c.Close()
	dir, err := c.Mkdir(m.ctx, eggs.Root, dirName, client.CreateOptions{Mode: 0o755})
	m.must(err)
	m.must(c.SetPolicy(m.ctx, dir.ID, &wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{
		{MaxSize: size, D: 2, P: 1, Class: uint32(eggs.ClassHDD)},
	}}}, 0))
	var files [2]client.Writer
	var data [2][]byte
	for i := range files {
		files[i], err = c.Create(m.ctx, dir.ID, fmt.Sprint(i), client.CreateOptions{Mode: 0o644})
		m.must(err)
		part := m.content()
		data[i] = bytes.Repeat(part, size/len(part)+1)[:size]
	}
	for off := 0; off < size; off += 1 << 20 {
		for i, f := range files {
			_, err := f.Write(data[i][off:][:1<<20])
			m.must(err)
		}
	}
	var sizes []int64
	for i, f := range files {
		_, err := f.Close(m.ctx)
		m.must(err)
		v := version{id: f.ID(), path: fmt.Sprintf("/%s/%d", dirName, i), data: data[i]}
		m.checkContent(v)
		for _, s := range m.spansOf(v) {
			sizes = append(sizes, s.Size)
		}
	}
	if want := []int64{size, span, size - span}; !slices.Equal(sizes, want) { // the first file began alone
		m.failf("the streams have spans of %d bytes, want %d", sizes, want)
	}
	m.must(c.RemoveAll(m.ctx, dir.ID))
	m.must(c.Rmdir(m.ctx, eggs.Root, dirName))
	_, err = gc.NewCollector(gc.Config{Client: c}).CollectNow(m.ctx, eggs.Root, dirName)
	m.must(err)
}
