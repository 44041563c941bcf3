//go:build grow

package fsck_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

const (
	perDir    = 1000
	batch     = 250    // files of one request
	mostLinks = 60_000 // to one file: ext4 has a limit of 65,000
	blockSize = 4096
)

// TestMillion checks and backs up FILES files (1,000,000), each of two blocks, loses all metadata and goes on from the
// backup, and says how long it all took. The blocks are one file under many names: no byte of them is read.
func TestMillion(t *testing.T) {
	files, _ := strconv.Atoi(os.Getenv("FILES"))
	if files == 0 {
		files = 1_000_000
	}
	w := start(t)
	key, err := auth.LoadKey(filepath.Join(w.data, "cluster.key"))
	w.must(err)
	began := time.Now()
	f := &filler{world: w, key: key, folders: map[uint64]string{}}
	for _, d := range w.diskFolders() {
		f.folders[d.Id] = d.Path
	}
	var wg sync.WaitGroup
	dirs := make(chan int)
	for range 8 {
		wg.Go(func() {
			for i := range dirs {
				f.dir(w.mkdir(eggs.Root, fmt.Sprint("many", i)))
			}
		})
	}
	for i := range files / perDir {
		dirs <- i
	}
	close(dirs)
	wg.Wait()
	t.Logf("%d files made in %s", files, time.Since(began).Round(time.Second))
	if keep := os.Getenv("KEEP"); keep != "" { // to look at the cluster from outside meanwhile
		t.Logf("the cluster waits until %s is removed", keep)
		w.must(os.WriteFile(keep, []byte(w.c.Routes().Nodes[0].Address+" "+w.data+"\n"), 0o600))
		for _, err := os.Stat(keep); err == nil; _, err = os.Stat(keep) {
			time.Sleep(time.Second)
		}
	}
	r := w.check(false)
	if r.Found() > 0 || len(r.Unchecked) > 0 || r.Files < uint64(files) {
		t.Errorf("%+v %v", r, faults(r))
	}
	t.Logf("fsck: %d files, %d blocks in %.1f s", r.Files, r.Blocks, r.Seconds)
	w.restored(w.backup())
	again := w.check(false)
	if again.Found() > 0 || len(again.Unchecked) > 0 || again.Files != r.Files || again.Blocks != r.Blocks {
		t.Errorf("after the restore: %+v %v", again, faults(again))
	}
	t.Logf("fsck after the restore: %d files, %d blocks in %.1f s", again.Files, again.Blocks, again.Seconds)
}

func (w *world) diskFolders() []*wire.DiskStatus {
	st, err := w.c.ClusterStatus(w.ctx)
	w.must(err)
	return st.Nodes[0].Disks
}

// filler makes files and their blocks without writing any.
type filler struct {
	*world
	key     *auth.Key
	folders map[uint64]string

	links atomic.Int64
	mu    sync.Mutex
}

func (f *filler) dir(dir eggs.InodeID) {
	for n := 0; n < perDir; n += batch {
		var verbs []*wire.Verb
		for range batch {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Mode: 0o644}}},
				&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
					Size: 100, D: 1, P: 1, Stripes: 1, CellSize: blockSize, BlockCrcs: []uint32{1, 1}, StripeCrcs: []uint32{1},
				}}})
		}
		r, err := f.c.Shard(f.ctx, dir.Shard(), verbs...)
		f.must(err)
		verbs = verbs[:0]
		for i := range batch {
			made := r.Results[2*i].GetConstructed()
			c := &wire.CertifySpan{File: made.Id, Cookie: made.Cookie}
			for _, cert := range r.Results[2*i+1].GetSpanInitiated().Certificates {
				f.block(cert)
				c.Proofs = append(c.Proofs, &wire.Proof{
					Disk: cert.Disk, Block: cert.Block, Mac: f.key.Blocks().WriteProof(auth.BlockCert{
						Disk: eggs.DiskID(cert.Disk), Block: eggs.BlockID(cert.Block), Size: cert.Size, CRC: cert.Crc, Mark: cert.Mark,
					}),
				})
			}
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: c}},
				&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
					File: made.Id, Cookie: made.Cookie, Dir: uint64(dir), Name: fmt.Sprint("file", n+i),
				}}})
		}
		_, err = f.c.Shard(f.ctx, dir.Shard(), verbs...)
		f.must(err)
	}
}

// block gives a block's name to a file of the right size.
func (f *filler) block(c *wire.Certificate) {
	template := filepath.Join(f.data, fmt.Sprint("template", f.links.Add(1)/mostLinks))
	if _, err := os.Stat(template); err != nil {
		f.mu.Lock()
		f.must(os.WriteFile(template, make([]byte, blockSize+64+4), 0o600))
		f.mu.Unlock()
	}
	id := eggs.BlockID(c.Block)
	dir := filepath.Join(f.folders[c.Disk], "blocks", fmt.Sprintf("%02x", uint8(id.Shard())))
	name := filepath.Join(dir, id.String())
	if os.Link(template, name) != nil {
		f.must(os.MkdirAll(dir, 0o700))
		f.must(os.Link(template, name))
	}
}
