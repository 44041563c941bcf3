package netns

import (
	"net"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestRateAndDelay: a shaped link is never faster than its shape in either direction, and counts its bytes.
func TestRateAndDelay(t *testing.T) {
	needs.Programs(t, "tc")
	const size = 1 << 20
	n := network(t, 2)
	echo(t, n, 0)
	shape := Shape{Mbit: 10, Queue: 50 * time.Millisecond, RoundTrip: 20 * time.Millisecond}
	for endpoint := range 2 { // the receiver, then the sender
		link, err := n.Shape(endpoint, shape)
		require.NoError(t, err)
		if answers, first := ask(t, n, 1, 0, 1, 1); answers != 1 || first < shape.RoundTrip {
			t.Errorf("endpoint %d: %d answers, the first after %v", endpoint, answers, first)
		}
		begin := time.Now()
		stream(t, n, size)
		if rate := size / time.Since(begin).Seconds(); rate > shape.BytesPerSecond() {
			t.Errorf("endpoint %d: %.0f bytes per second over %s", endpoint, rate, shape)
		}
		traffic, err := link.Traffic()
		require.NoError(t, err)
		bytes := [2]uint64{traffic.Received, traffic.Sent}
		if bytes[endpoint] < size || bytes[1-endpoint] > size/4 {
			t.Errorf("endpoint %d: %+v for %d bytes", endpoint, traffic, size)
		}
		require.NoError(t, link.Close())
	}
}

// TestQueue: a short queue drops a part of a burst, and a long one holds it.
func TestQueue(t *testing.T) {
	needs.Programs(t, "tc")
	n := network(t, 1)
	for queue, drops := range map[time.Duration]bool{10 * time.Millisecond: true, time.Minute: false} {
		link, err := n.Shape(0, Shape{Mbit: 1, Queue: queue})
		require.NoError(t, err)
		for range 20 { // sockets, since each blocks when its buffer is in the queue
			c, err := net.ListenPacket("udp", n.address(Host)+":0")
			require.NoError(t, err)
			for range 50 {
				_, err := c.WriteTo(make([]byte, 1400), &net.UDPAddr{IP: net.ParseIP(n.address(0)), Port: 9})
				require.NoError(t, err)
			}
			c.Close()
		}
		traffic, err := link.Traffic()
		require.NoError(t, err)
		if traffic.Throttled == 0 || (traffic.Dropped > 0) != drops {
			t.Errorf("queue of %v: %+v", queue, traffic)
		}
		require.NoError(t, link.Close())
	}
	if _, err := n.Shape(0, Shape{Mbit: 1}); err == nil {
		t.Error("a link without a queue is accepted")
	}
}

// TestUseCubic: a benchmark once gave it only to the other systems, whose endpoints it knew.
func TestUseCubic(t *testing.T) {
	n := network(t, 0)
	n.UseCubic()
	_, _, err := n.Add()
	require.NoError(t, err)
	client, err := n.AddClient()
	require.NoError(t, err)
	for _, endpoint := range []int{0, client} {
		route, err := run("", "ip", "-n", n.namespace(endpoint), "route", "get", n.address(Host))
		if err != nil || !strings.Contains(route, "congctl cubic") {
			t.Errorf("endpoint %d has the route %q, %v", endpoint, route, err)
		}
	}
}
