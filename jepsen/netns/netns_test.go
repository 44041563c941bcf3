package netns

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// network makes a network of n empty namespaces that goes with the test.
func network(t *testing.T, n int) *Network {
	t.Helper()
	needs.Root(t)
	needs.Programs(t, "ip", "nft")
	net, err := NewNetwork()
	require.NoError(t, err)
	t.Cleanup(net.Close)
	for range n {
		_, _, err := net.Add()
		require.NoError(t, err)
	}
	return net
}

// echo answers UDP packets in a node's namespace.
func echo(t *testing.T, n *Network, node int) {
	t.Helper()
	var c net.PacketConn
	require.NoError(t, within(n.namespace(node), func() (err error) {
		c, err = net.ListenPacket("udp", n.address(node)+":7")
		return err
	}))
	t.Cleanup(func() { c.Close() })
	go func() {
		b := make([]byte, 2000)
		for {
			k, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = c.WriteTo(b[:k], from)
		}
	}()
}

// ask sends count packets from one to the other, Host included, and returns how many answers came and how long the
// first took. It waits for the first want answers, however late they are, and for more until there is a pause.
func ask(t *testing.T, n *Network, from, to, count, want int) (answers int, first time.Duration) {
	t.Helper()
	dial := func() (c net.Conn, err error) {
		if from == Host {
			return net.Dial("udp", n.address(to)+":7")
		}
		err = within(n.namespace(from), func() (e error) {
			c, e = net.Dial("udp", n.address(to)+":7")
			return e
		})
		return c, err
	}
	c, err := dial()
	require.NoError(t, err)
	defer c.Close()
	begin := time.Now()
	for i := range count {
		_, _ = fmt.Fprintf(c, "%d", i)
	}
	b := make([]byte, 100)
	for {
		patience := 300 * time.Millisecond
		if answers < want {
			patience = wait.Limit
		}
		_ = c.SetReadDeadline(time.Now().Add(patience))
		if _, err := c.Read(b); err != nil {
			return answers, first
		}
		if answers++; answers == 1 {
			first = time.Since(begin)
		}
	}
}

// TestCuts shows that a cut drops one direction and nothing else, that it is
// counted, and that healing it is complete: a partition that leaks, or that stays,
// makes every later verdict worthless.
func TestCuts(t *testing.T) {
	n := network(t, 3)
	for i := range 3 {
		echo(t, n, i)
	}
	talk := func(from, to int) bool { a, _ := ask(t, n, from, to, 2, 1); return a > 0 }
	leaks := func(from, to int) bool { a, _ := ask(t, n, from, to, 2, 0); return a > 0 }
	if !talk(0, 1) || !talk(Host, 2) {
		t.Fatal("nodes do not hear each other before any cut")
	}
	require.NoError(t, n.Cut([]Pair{{0, 1}}))
	if leaks(0, 1) || leaks(1, 0) {
		t.Fatal("questions and answers pass a one-way cut")
	}
	if !talk(0, 2) || !talk(Host, 1) {
		t.Fatal("the cut takes more than its direction")
	}
	require.NoError(t, n.Cut([]Pair{{Host, 2}}))
	if leaks(Host, 2) {
		t.Fatal("a client is heard through a cut")
	}
	if n.Dropped() < 4 {
		t.Fatalf("%d packets counted", n.Dropped())
	}
	c, err := n.AddClient()
	require.NoError(t, err)
	if leaks(c, 2) || !talk(c, 1) {
		t.Fatal("a cut between all clients and a node is not one for this client")
	}
	require.NoError(t, n.Cut(Between([]int{c}, []int{1})))
	if leaks(c, 1) || !talk(Host, 1) {
		t.Fatal("one client is cut off, and another one is")
	}
	require.NoError(t, n.HealAll())
	if !talk(0, 1) || !talk(1, 0) || !talk(Host, 2) {
		t.Fatal("a healed network does not carry")
	}
	require.NoError(t, n.BlockUDP(0, true))
	if leaks(1, 0) || !talk(1, 2) {
		t.Fatal("UDP gets to a node that it is blocked to, or not to another one")
	}
	stream(t, n, 1<<10)
	require.NoError(t, n.HealAll())
	if !talk(1, 0) {
		t.Fatal("UDP stays blocked")
	}
	if n.Dropped() < 4 {
		t.Fatal("healing forgot what was dropped")
	}
}

// TestCable shows that the user-space cable delays, loses and doubles, lets TCP
// streams through whole, and leaves no trace when it is taken away.
func TestCable(t *testing.T) {
	n := network(t, 2)
	echo(t, n, 0)
	c, err := n.Impair(0, Impairment{Delay: 30 * time.Millisecond}, 1)
	require.NoError(t, err)
	if a, first := ask(t, n, 1, 0, 5, 5); a != 5 || first < 60*time.Millisecond {
		t.Fatalf("%d answers, the first after %v", a, first)
	}
	if c.Met() < 10 {
		t.Fatalf("met %d frames", c.Met())
	}
	c.Close()
	met := c.Met()
	if a, _ := ask(t, n, 1, 0, 5, 5); a != 5 || c.Met() != met {
		t.Fatalf("after the cable: %d answers, %d frames met it", a, c.Met()-met)
	}
	c, err = n.Impair(0, Impairment{Loss: 0.5}, 2)
	require.NoError(t, err)
	if a, _ := ask(t, n, 1, 0, 100, 5); a < 5 || a > 60 {
		t.Fatalf("%d of 100 answers over a cable that loses half, each way", a)
	}
	c.Close()
	c, err = n.Impair(0, Impairment{Duplicate: 0.5, Delay: time.Millisecond, Jitter: time.Millisecond}, 3)
	require.NoError(t, err)
	defer c.Close()
	if a, _ := ask(t, n, 1, 0, 100, 120); a < 120 {
		t.Fatalf("%d answers over a cable that doubles", a)
	}
	stream(t, n, 4<<20)
}

// stream sends bytes from node 1 to node 0 over TCP, with offload as the kernel likes it.
func stream(t *testing.T, n *Network, size int64) {
	t.Helper()
	var l net.Listener
	require.NoError(t, within(n.namespace(0), func() (err error) {
		l, err = net.Listen("tcp", n.address(0)+":8")
		return err
	}))
	defer l.Close()
	got := make(chan int64, 1)
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		k, _ := io.Copy(io.Discard, c)
		got <- k
	}()
	var c net.Conn
	require.NoError(t, within(n.namespace(1), func() (err error) {
		c, err = net.Dial("tcp", l.Addr().String())
		return err
	}))
	_, err := c.Write(make([]byte, size))
	require.NoError(t, err)
	c.Close()
	select {
	case k := <-got:
		if k != size {
			t.Fatalf("%d of %d bytes came", k, size)
		}
	case <-time.After(wait.Limit):
		t.Fatal("the stream did not end")
	}
}

// TestSweep shows that what a dead harness left is removed, and that what a
// living one has is not.
func TestSweep(t *testing.T) {
	n := network(t, 1)
	// The owner lives until its leftovers are complete, since tests of other packages sweep, too.
	owner := t.TempDir() + "/owner.test"
	require.NoError(t, os.Symlink("/bin/sh", owner))
	old := exec.Command(owner)
	input, err := old.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, old.Start())
	ns := fmt.Sprintf("ej%da-0", old.Process.Pid)
	_, err = run("", "ip", "netns", "add", ns)
	require.NoError(t, err)
	link := fmt.Sprintf("ej%dab", old.Process.Pid)
	require.NoError(t, batch("link add "+link+" type bridge"))
	left := exec.Command("ip", "netns", "exec", ns, "sleep", "60")
	require.NoError(t, left.Start())
	wait.Until(t, "the process is in the namespace", func() bool {
		out, _ := run("", "ip", "netns", "pids", ns)
		return out != ""
	})
	require.NoError(t, errors.Join(input.Close(), old.Wait()))
	require.NoError(t, Sweep())
	if err := left.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Fatalf("the left process: %v", err)
	}
	list, err := run("", "ip", "netns", "list")
	require.NoError(t, err)
	if strings.Contains(list, ns) || !strings.Contains(list, n.namespace(0)) {
		t.Fatalf("after the sweep: %s", list)
	}
	if _, err := os.Stat("/sys/class/net/" + link); err == nil {
		t.Fatal("the dead owner's bridge is still there")
	}
}

// TestShapes checks what the named partitions leave: a ring leaves each node a
// majority, a bridge leaves one node that hears all.
func TestShapes(t *testing.T) {
	for _, n := range []int{3, 5, 7} {
		deaf := map[int]int{}
		for _, p := range Ring(n) {
			deaf[p.To]++
		}
		for i := range n {
			if heard := n - deaf[i]; heard <= n/2 || heard == n {
				t.Errorf("ring of %d: node %d hears %d", n, i, heard)
			}
		}
	}
	deaf := map[int]int{}
	for _, p := range Bridge([]int{4, 2, 0, 1, 3}) {
		deaf[p.To]++
	}
	if deaf[0] != 0 || deaf[4] != 2 || deaf[3] != 2 {
		t.Errorf("bridge: %v", deaf)
	}
}
