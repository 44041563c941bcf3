package fuse

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
)

// TestDeletedFileStaysMapped: a program keeps a deleted file through a descriptor, or through a mapping alone, and the
// blocks are erased afterwards. It got ENOENT or SIGBUS once the old version was collected.
func TestDeletedFileStaysMapped(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	for _, changeable := range []bool{false, true} {
		t.Run(fmt.Sprint("changeable=", changeable), func(t *testing.T) {
			r := newClusterMount(t, changeable, false)
			want := randomBytes(seed.Content(t, 0), 2*mib)
			open := func(name string) *os.File {
				r.ok(os.WriteFile(filepath.Join(r.otherDir, name), want, 0o644)) // so that this mount has no pages
				f, err := os.Open(r.path(name))
				r.ok(err)
				t.Cleanup(func() { f.Close() })
				return f
			}
			read, mapped := open("read"), open("mapped")
			pages, err := unix.Mmap(int(mapped.Fd()), 0, len(want), unix.PROT_READ, unix.MAP_PRIVATE)
			r.ok(err)
			t.Cleanup(func() { _ = unix.Munmap(pages) }) // it fails after the one below
			r.ok(mapped.Close())
			r.sh(`rm read "$O/mapped"`)
			r.ok(r.clients[1].Sync(t.Context()))
			r.m.fs.vfs.Poll()
			r.collect()
			if got, err := io.ReadAll(read); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("the open file has %d bytes, %v", len(got), err)
			}
			defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
			if !bytes.Equal(pages, want) {
				t.Error("the mapping has other bytes")
			}
			r.ok(read.Close())
			r.ok(unix.Munmap(pages))
			wait.Until(t, "the blocks are erased", func() bool {
				r.collect()
				return r.world.Blocks() == 0
			})
		})
	}
}
