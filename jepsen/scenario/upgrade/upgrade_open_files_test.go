//go:build upgrade

package upgrade

import (
	"bytes"
	"math/rand/v2"
	"os"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// openFiles stay open on the released mount during a whole upgrade: a write-once stream, and a file that is changed in
// place.
type openFiles struct {
	*upgrade
	random *rand.ChaCha8
	files  []*openFile
}

type openFile struct {
	*os.File
	path    string // in the cluster
	overlap int    // bytes of a write that the next one overwrites
	want    []byte
}

const openWriteBytes = 3 << 20

func openFilesOn(u *upgrade) *openFiles {
	o := &openFiles{upgrade: u, random: rand.NewChaCha8([32]byte{1}), files: []*openFile{
		{path: "/open-stream"}, {path: changeableDir + "/open-table", overlap: openWriteBytes / 2},
	}}
	for _, f := range o.files {
		var err error
		f.File, err = os.OpenFile(u.old+f.path, os.O_WRONLY|os.O_CREATE, 0o644)
		require.NoError(u.t, err)
		u.t.Cleanup(func() { f.Close() }) // before the mounts are closed
	}
	o.write()
	return o
}

// write extends and syncs each file.
func (o *openFiles) write() {
	for _, f := range o.files {
		at := max(0, len(f.want)-f.overlap)
		f.want = append(f.want[:at], make([]byte, openWriteBytes)...)
		_, _ = o.random.Read(f.want[at:])
		_, err := f.WriteAt(f.want[at:], int64(at))
		require.NoError(o.t, err)
		require.NoError(o.t, f.Sync())
	}
}

// finish closes and reads the files while a node is stopped. So the upgraded cluster must have spread, beside the
// released writer, the spans that were written while another node was stopped.
func (o *openFiles) finish() {
	o.write()
	scenario.WaitHealthy(o.t, o.c)
	stopNode(o.t, o.c, o.c.Node(0))
	for _, f := range o.files {
		require.NoError(o.t, f.Close())
		for _, mount := range []string{o.now, o.old} {
			if got, err := os.ReadFile(mount + f.path); err != nil || !bytes.Equal(got, f.want) {
				o.t.Errorf("%s has %d bytes that differ from the %d written: %v", mount+f.path, len(got), len(f.want), err)
			}
		}
	}
	scenario.StartNode(o.t, o.c.Node(0))
	scenario.WaitHealthy(o.t, o.c)
}
