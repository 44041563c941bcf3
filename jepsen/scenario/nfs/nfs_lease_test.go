//go:build nfs

package nfs

import (
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// A dead client's lock ends with its lease, and other clients notice nothing. The server used to keep it forever.
func TestNFSDeadClient(t *testing.T) {
	startNFS(t).run(t, "dead", "", func(c nfsClient) {
		if c.version != "3" { // it has no leases
			nfsExpiresDeadClient(c)
		}
	})
}

func nfsExpiresDeadClient(c nfsClient) {
	const lease = 10 * time.Second // see nfsServer.start
	lock := func(f *os.File) error {
		return unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	}
	var network sync.RWMutex
	dir := c.TempDir()
	// Another minor version makes it another client.
	options := fmt.Sprint("addr=127.0.0.1,proto=tcp,vers=4.1,port=", proxyNFS(c.T, &network))
	c.ok(unix.Mount("127.0.0.1:/", dir, "nfs", 0, options))
	c.Cleanup(func() { c.ok(unix.Unmount(dir, unix.MNT_DETACH)) })
	dead := c.open(dir+c.path+"dead", os.O_RDWR|os.O_CREATE|os.O_SYNC)
	live := c.open(c.nfs+"live", os.O_RDWR|os.O_CREATE|os.O_SYNC)
	waiter := c.open(c.local+"dead", os.O_RDWR)
	c.ok(lock(dead))
	c.ok(lock(live))
	time.Sleep(3 * lease) // an idle client keeps its lock
	c.fails(lock(waiter), unix.EAGAIN)

	network.Lock()
	reconnect := sync.OnceFunc(network.Unlock)
	defer reconnect()
	for cut := time.Now(); lock(waiter) != nil; time.Sleep(time.Second) {
		if time.Since(cut) > 3*lease { // the guest's clock does not depend on the host's load
			c.Fatal("the dead client still has its lock after three leases")
		}
		c.put(c.nfs+"during", "the lease")
	}

	_, err := live.WriteString("still locked")
	c.ok(err)
	c.fails(lock(c.open(c.local+"live", os.O_RDWR)), unix.EAGAIN)
	c.ok(os.Mkdir(c.nfs+"dir", 0o755))
	c.ok(lock(c.open(c.nfs+"new", os.O_RDWR|os.O_CREATE)))

	reconnect()
	_, err = dead.WriteString("too late")
	c.fails(err, unix.EIO)
	c.has(c.local+"dead", "")
}

// proxyNFS returns a port that leads to the server. No request passes while network is locked.
func proxyNFS(t *testing.T, network *sync.RWMutex) int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", "127.0.0.1:2049")
		if err != nil {
			return // the client connects again
		}
		defer server.Close()
		go io.Copy(gatedWriter{server, network}, client)
		_, _ = io.Copy(client, server)
	}
	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			go forward(client)
		}
	}()
	return ln.Addr().(*net.TCPAddr).Port
}

// gatedWriter waits while its gate is locked.
type gatedWriter struct {
	to   io.Writer
	gate *sync.RWMutex
}

func (w gatedWriter) Write(p []byte) (int, error) {
	w.gate.RLock()
	defer w.gate.RUnlock()
	return w.to.Write(p)
}
