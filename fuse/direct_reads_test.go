package fuse

import (
	"strings"
	"sync/atomic"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestDirectReadsOverlap: with a reader key, the kernel sends the parts of a direct read together. If the key is then
// replaced, direct writes are refused.
func TestDirectReadsOverlap(t *testing.T) {
	t.Setenv("EGGS_TEST_DIRECT_IO", "")
	r := newInMemory(t, memcluster.Config{})
	r.mountBoth()
	r.sh("head -c 4M /dev/urandom >f")
	key, err := r.world.Key.IssueIn(0, auth.Reader, "reader")
	r.ok(err)
	dial, err := rpc.Dialer(wire.Machine, r.world.Key, 0) // so that no connection has to end with the key
	r.ok(err)
	reader, err := client.New(client.Options{Router: r.world, Key: key, Dial: dial})
	r.ok(err)
	t.Cleanup(func() { reader.Close() })
	m, dir := r.mount(func(c *Config) { c.Client = r.hook.Wrap(reader) })
	var waiting atomic.Int32
	unblock := r.block(func(c memcluster.Call) bool { return c.Op == "Read" && waiting.Add(1) > 0 })
	read := make(chan error, 1)
	go func() {
		_, err := r.try("dd status=none iflag=direct bs=4M if=" + dir + "/f | sha1sum >sum; sha1sum <f | cmp - sum")
		read <- err
	}()
	func() {
		defer unblock()
		r.eventually("four reads wait", func() bool { return waiting.Load() >= 4 })
	}()
	r.ok(<-read)
	if r.m.fs.kernel.overlapsDirectIO || !m.fs.kernel.overlapsDirectIO {
		t.Error("the wrong mount overlaps direct I/O")
	}

	key.Replace(r.world.Key)
	out, _ := r.try("dd oflag=direct bs=4M if=f of=" + dir + "/g")
	if !strings.Contains(out, "error writing") {
		t.Errorf("a direct write: %s", out)
	}
}
