package netns

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A link may send burstBase bytes at once, and what it carries in burstTime. With less, late timers cost rate.
const (
	burstBase = 16_000
	burstTime = 2 * time.Millisecond
)

// Shape describes a link. It holds for each direction.
type Shape struct {
	Mbit      int           // the rate in Mbit/s, including Ethernet, IP and TCP headers
	Queue     time.Duration // packets that would wait longer are dropped
	RoundTrip time.Duration // added to each round trip; may be 0
}

func (s Shape) String() string {
	text := fmt.Sprintf("%d Mbit/s, queue %d ms", s.Mbit, s.Queue.Milliseconds())
	if s.RoundTrip > 0 {
		text += fmt.Sprintf(", round trip %d ms", s.RoundTrip.Milliseconds())
	}
	return text
}

// BytesPerSecond returns the rate.
func (s Shape) BytesPerSecond() float64 { return float64(s.Mbit) * 1e6 / 8 }

// Link is the shaped link between an endpoint and the bridge.
type Link struct {
	n        *Network
	endpoint int
	cable    *Cable // nil without a delay
}

// Shape shapes the link of a node, or of a client that AddClient has made, until Close. TCP connections survive both
// changes. A shape with a round trip excludes Impair on the same endpoint.
func (n *Network) Shape(endpoint int, s Shape) (*Link, error) {
	if endpoint == Host || s.Mbit <= 0 || s.Queue < time.Millisecond || s.RoundTrip < 0 {
		return nil, fmt.Errorf("netns: shape endpoint %d as %s: needs a namespace, a rate and a queue", endpoint, s)
	}
	l := &Link{n: n, endpoint: endpoint}
	burst := burstBase + int(s.BytesPerSecond()*burstTime.Seconds())
	filter := fmt.Sprintf("root tbf rate %dmbit burst %d latency %dms", s.Mbit, burst, s.Queue.Milliseconds())
	_, err := l.qdisc("add", filter)
	if err != nil {
		return nil, err
	}
	if s.RoundTrip > 0 {
		if l.cable, err = n.Impair(endpoint, Impairment{Delay: s.RoundTrip / 2}, 0); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	return l, nil
}

// Close removes the limits. Queued packets are lost.
func (l *Link) Close() error {
	if l.cable != nil {
		l.cable.Close()
	}
	_, err := l.qdisc("del", "root")
	return err
}

// qdisc runs a command of "tc qdisc" for the endpoint's device, then for its port at the bridge.
func (l *Link) qdisc(verb, args string) (outputs [2]string, err error) {
	for i, command := range []string{
		fmt.Sprintf("-n %s qdisc %s dev eth0", l.n.namespace(l.endpoint), verb),
		fmt.Sprintf("qdisc %s dev %s", verb, l.n.portOfNode(l.endpoint)),
	} {
		if outputs[i], err = run("", "tc", strings.Fields("-s -j "+command+" "+args)...); err != nil {
			break
		}
	}
	return outputs, err
}

// Traffic is what a link has carried since it was shaped.
type Traffic struct {
	Sent, Received uint64 // bytes of the endpoint, including headers
	Throttled      uint64 // how often a packet had to wait for the rate
	Dropped        uint64 // packets that found a full queue
}

// Traffic reads the link's counters.
func (l *Link) Traffic() (t Traffic, err error) {
	outputs, err := l.qdisc("show", "root")
	if err != nil {
		return t, err
	}
	for i, bytes := range []*uint64{&t.Sent, &t.Received} {
		var root [1]struct{ Bytes, Overlimits, Drops uint64 }
		if err := json.Unmarshal([]byte(outputs[i]), &root); err != nil {
			return t, fmt.Errorf("netns: read the counters of endpoint %d: %w", l.endpoint, err)
		}
		*bytes = root[0].Bytes
		t.Throttled += root[0].Overlimits
		t.Dropped += root[0].Drops
	}
	return t, nil
}

// UseCubic gives the endpoints that are added from now on the default congestion control of Linux, whatever the machine
// uses.
func (n *Network) UseCubic() { n.cubic.Store(true) }
