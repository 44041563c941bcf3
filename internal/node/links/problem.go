package links

import (
	"fmt"

	"eggsfs/internal/display"
	"eggsfs/internal/mtu"
	"eggsfs/wire"
)

const linkAdvice = "it slows the writes of all clients; check its cable, switch port and traffic shaping: " +
	"'ethtool DEVICE', 'ip -s link', 'tc -s qdisc'"

// String names the node as the status does.
func (p Peer) String() string { return fmt.Sprintf("node %s at %s", display.ShortID(p.ID), p.Addr) }

// problem words a round's verdict, or returns nil if that is no fault. docs/runbook/link-slow.md quotes the texts.
func (r round) problem(self, peer Peer) *wire.Problem {
	rates := fmt.Sprintf("it carries %s, and other links at least %s", megabits(r.peer.rate()),
		megabits(max(r.ref.transfers[0].atLeast(), r.ref.transfers[1].atLeast())))
	switch r.verdict {
	case slow:
		return &wire.Problem{
			Code: "link-slow", Subject: display.ShortID(peer.ID),
			Doing: linkAdvice, What: fmt.Sprintf("the network link of %s is slow: %s", peer, rates),
		}
	case lossy:
		return &wire.Problem{
			Code: "link-lossy", Subject: display.ShortID(peer.ID),
			Doing: linkAdvice, What: fmt.Sprintf(
				"the network link of %s loses packets: about %.0f %% are retransmitted; %s",
				peer, 100*r.peer.loss(), rates),
		}
	case dropsLarge:
		return &wire.Problem{
			Code: "link-mtu", Subject: display.ShortID(peer.ID),
			Doing: mtu.Advice, What: fmt.Sprintf(
				"large packets are lost between %s and %s, and small ones are not: an MTU mismatch", self, peer),
		}
	}
	return nil
}

func megabits(bytesPerSecond float64) string {
	n := bytesPerSecond * 8 / 1e6
	if n < 10 {
		return fmt.Sprintf("%.2g Mbit/s", n)
	}
	return fmt.Sprintf("%.0f Mbit/s", n)
}
