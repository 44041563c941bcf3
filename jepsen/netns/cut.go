package netns

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// table is the name of the one nftables table in each node's namespace.
const table = "eggsj"

// cutRules are the cuts that are in force.
type cutRules struct {
	mu    sync.Mutex
	rules map[int]*nodeRules
}

// nodeRules are the rules in one node's namespace.
type nodeRules struct {
	dropFrom      map[int]bool // nodes, or Host, whose packets are dropped here
	dropToClients bool         // packets to the clients are dropped
	dropUDP       bool         // UDP packets of everybody are dropped here
	lost          uint64       // packets that earlier rules of this node dropped
}

// of returns the rules of a node. mu is held.
func (c *cutRules) of(node int) *nodeRules {
	if c.rules[node] == nil {
		c.rules[node] = &nodeRules{dropFrom: map[int]bool{}}
	}
	return c.rules[node]
}

// Pair is one direction between two nodes, or a node and Host.
type Pair struct{ From, To int }

// Cut drops all packets in these directions, besides those that are cut already.
func (n *Network) Cut(pairs []Pair) error { return n.change(pairs, true) }

// Heal ends the cuts in these directions.
func (n *Network) Heal(pairs []Pair) error { return n.change(pairs, false) }

// HealAll ends all cuts.
func (n *Network) HealAll() error {
	n.cuts.mu.Lock()
	var pairs []Pair
	var deaf []int
	for node, r := range n.cuts.rules {
		if r.dropUDP {
			deaf = append(deaf, node)
		}
		for from := range r.dropFrom {
			pairs = append(pairs, Pair{from, node})
		}
		if r.dropToClients {
			pairs = append(pairs, Pair{node, Host})
		}
	}
	n.cuts.mu.Unlock()
	for _, node := range deaf {
		if err := n.BlockUDP(node, false); err != nil {
			return err
		}
	}
	return n.Heal(pairs)
}

// BlockUDP drops all UDP packets to a node, or no longer. TCP continues.
func (n *Network) BlockUDP(node int, block bool) error {
	n.cuts.mu.Lock()
	defer n.cuts.mu.Unlock()
	r := n.cuts.of(node)
	r.dropUDP = block
	return n.load(node, r)
}

func (n *Network) change(pairs []Pair, cut bool) error {
	n.cuts.mu.Lock()
	defer n.cuts.mu.Unlock()
	touched := map[int]bool{}
	for _, p := range pairs {
		at := p.To
		if at == Host {
			at = p.From
		}
		if at == Host {
			return fmt.Errorf("netns.Cut: a pair of two clients")
		}
		r := n.cuts.of(at)
		switch {
		case p.To == Host:
			r.dropToClients = cut
		case cut:
			r.dropFrom[p.From] = true
		default:
			delete(r.dropFrom, p.From)
		}
		touched[at] = true
	}
	for _, node := range slices.Sorted(maps.Keys(touched)) {
		if err := n.load(node, n.cuts.rules[node]); err != nil {
			return err
		}
	}
	return nil
}

// load replaces the node's table in one transaction. It reads the counters first, which go with the old table.
func (n *Network) load(node int, r *nodeRules) error {
	r.lost += n.counted(node)
	ns := n.namespace(node)
	_, err := run(ruleset(r, n.from), "ip", "netns", "exec", ns, "nft", "-f", "-")
	return err
}

// ruleset is the input of nft.
func ruleset(r *nodeRules, address func(int) string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "table ip %s {}\ndelete table ip %s\ntable ip %s {\n", table, table, table)
	fmt.Fprintf(&b, " chain in { type filter hook input priority 0; policy accept;\n")
	for _, from := range slices.Sorted(maps.Keys(r.dropFrom)) {
		fmt.Fprintf(&b, "  ip saddr %s counter drop\n", address(from))
	}
	if r.dropUDP {
		b.WriteString("  meta l4proto udp counter drop\n")
	}
	fmt.Fprintf(&b, " }\n chain out { type filter hook output priority 0; policy accept;\n")
	if r.dropToClients {
		fmt.Fprintf(&b, "  ip daddr %s counter drop\n", address(Host))
	}
	b.WriteString(" }\n}\n")
	return b.String()
}

var counter = regexp.MustCompile(`counter packets (\d+)`)

// counted is how many packets the node's present table has dropped.
func (n *Network) counted(node int) uint64 {
	out, err := run("", "ip", "netns", "exec", n.namespace(node), "nft", "list", "table", "ip", table)
	if err != nil {
		return 0
	}
	var sum uint64
	for _, m := range counter.FindAllStringSubmatch(out, -1) {
		v, _ := strconv.ParseUint(m[1], 10, 64)
		sum += v
	}
	return sum
}

// Dropped is how many packets all cuts have dropped so far.
func (n *Network) Dropped() uint64 {
	n.cuts.mu.Lock()
	defer n.cuts.mu.Unlock()
	var sum uint64
	for node, r := range n.cuts.rules {
		sum += r.lost + n.counted(node)
	}
	return sum
}

// Between lists both directions of every pair of a node in a and a node in b.
func Between(a, b []int) []Pair {
	var pairs []Pair
	for _, x := range a {
		for _, y := range b {
			if x != y {
				pairs = append(pairs, Pair{x, y}, Pair{y, x})
			}
		}
	}
	return pairs
}

// Ring returns cuts after which each of n nodes hears a majority, and no two nodes hear the same one: a node hears
// itself and its nearest neighbours. With three or four nodes, each does not hear one other.
func Ring(n int) []Pair {
	var pairs []Pair
	if n < 5 {
		for i := range n {
			pairs = append(pairs, Pair{(i + 1) % n, i})
		}
		return pairs
	}
	reach := (n/2 + 1) / 2 // neighbours kept on each side
	for i := range n {
		for j := range n {
			d := (j - i + n) % n
			if i != j && min(d, n-d) > reach {
				pairs = append(pairs, Pair{i, j})
			}
		}
	}
	return pairs
}

// Bridge splits n nodes in two halves that only the node in the middle hears both of.
func Bridge(order []int) []Pair {
	half := len(order) / 2
	return Between(order[:half], order[half+1:])
}
