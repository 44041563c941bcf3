//go:build nfs

package nfs

import (
	"os"
	"testing"
	"time"

	"eggsfs/jepsen/scenario"
)

// Copies keep their times. After a start or another file's loss, the export used to fail the next COMMIT of any file.
// The client then set the time, and wrote the file again.
func TestNFSTimes(t *testing.T) {
	s := startNFS(t)
	s.run(t, "start", "", func(c nfsClient) {
		nfsKeepsTimes(c, "first")
		c.restart(c.T)
		nfsKeepsTimes(c, "second")
		c.crash(c.T)
		nfsKeepsTimes(c, "first") // cp overwrites its file
	})
	s.run(t, "removal", "write=wait", func(c nfsClient) {
		commit := c.writeUncommitted(c.nfs+"removed", noise(1<<20))
		c.ok(os.Remove(c.local + "removed"))
		if commit() == nil {
			c.Error("the writes to a removed file were committed")
		}
		c.evict()
		nfsKeepsTimes(c, "f")
	})
}

func nfsKeepsTimes(c nfsClient, name string) {
	data := noise(3 << 20) // a client sends a small file without a COMMIT
	want := time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)
	dir := c.TempDir() + "/"
	for _, tool := range []struct{ suffix, command string }{
		{".cp", "cp -p %s %s"}, {".mv", "mv %s %s"}, {".tar", "tar c %s | tar x -C %s"},
	} {
		file := name + tool.suffix
		c.put(dir+file, data)
		c.ok(os.Chtimes(dir+file, want, want))
		scenario.Sh(c.T, "cd %s; "+tool.command, dir, file, c.nfs)
		c.has(c.local+file, data)
		st, err := os.Stat(c.local + file)
		c.ok(err)
		if !st.ModTime().Equal(want) {
			c.Errorf("%s has the time %v, want %v", file, st.ModTime(), want)
		}
	}
}
