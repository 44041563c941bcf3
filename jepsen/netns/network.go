package netns

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/internal/testing/ports"
)

// Host is the endpoint of the clients: those that share the bridge's address, and those that AddClient makes.
const Host = -1

// firstClient is the endpoint that AddClient makes first. Nodes have smaller numbers.
const firstClient = 100

// ErrNoNamespaces says that a fault needs network namespaces, and so root.
var ErrNoNamespaces = errors.New("netns: needs root: nodes on loopback addresses have no network to break")

const (
	commandLimit = 20 * time.Second // one ip or nft command, on a busy machine
	port         = "3447"
	webPort      = "5000"
)

var networks atomic.Int32

// Network is a bridge and the namespaces of the nodes at it.
type Network struct {
	prefix string // of every name
	subnet byte   // 10.213.subnet.0/24
	cuts   cutRules
	lan    *lan // nil: endpoints have a veth
	cubic  atomic.Bool

	releaseSubnet func()

	mu      sync.Mutex
	nodes   int
	clients int
}

// NewNetwork makes a bridge for nodes to come. It sweeps what dead owners left.
func NewNetwork() (*Network, error) {
	if os.Getuid() != 0 {
		return nil, ErrNoNamespaces
	}
	if err := Sweep(); err != nil {
		return nil, err
	}
	seq := networks.Add(1)
	n := &Network{prefix: fmt.Sprintf("ej%d%c", os.Getpid(), 'a'+rune(seq%26))}
	n.cuts.rules = map[int]*nodeRules{}
	if err := n.reserveSubnet(os.Getpid() + int(seq)*31); err != nil {
		return nil, err
	}
	bridge := n.bridge()
	if err := batch(
		// Without a MAC address of its own, a bridge changes it with its ports, which cuts Host off for seconds.
		fmt.Sprintf("link add %s address 02:00:0a:d5:%02x:fe type bridge", bridge, n.subnet),
		"link set "+bridge+" up",
		"addr add "+n.address(Host)+"/24 dev "+bridge,
	); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// reserveSubnet chooses a subnet that no interface has, and that no other harness is about to use. Successive
// networks search from different subnets, since clients of the previous one may still be dialing.
func (n *Network) reserveSubnet(first int) error {
	taken, err := run("", "ip", "-o", "-4", "addr")
	if err != nil {
		return err
	}
	for i := range 256 {
		n.subnet = byte(first + i)
		if strings.Contains(taken, n.address(Host)+"/") {
			continue
		}
		if n.releaseSubnet, err = ports.Lock(n.address(Host)); err == nil {
			return nil
		}
	}
	return errors.New("netns: all subnets of 10.213.0.0/16 are in use")
}

func (n *Network) bridge() string             { return n.prefix + "b" }
func (n *Network) namespace(node int) string  { return fmt.Sprintf("%s-%d", n.prefix, node) }
func (n *Network) portOfNode(node int) string { return fmt.Sprintf("%sh%d", n.prefix, node) }

// address is a node's address, or with Host that of the clients.
func (n *Network) address(node int) string {
	last := byte(254)
	if node != Host {
		last = byte(node + 1)
	}
	return net.IPv4(10, 213, n.subnet, last).String()
}

// from matches the addresses of an endpoint in a rule.
func (n *Network) from(node int) string {
	if node == Host {
		return n.address(firstClient) + "-" + n.address(Host)
	}
	return n.address(node)
}

// Add makes the namespace of one more node. It returns the addresses for its servers.
func (n *Network) Add() (addr, web string, err error) {
	n.mu.Lock()
	node := n.nodes
	n.nodes++
	n.mu.Unlock()
	return n.address(node) + ":" + port, n.address(node) + ":" + webPort, n.add(node)
}

// Nodes returns the number of nodes, which is also the endpoint of the next one.
func (n *Network) Nodes() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nodes
}

// AddClient makes the namespace of a client that can be cut off by itself, and returns its number.
func (n *Network) AddClient() (int, error) {
	n.mu.Lock()
	node := firstClient + n.clients
	n.clients++
	n.mu.Unlock()
	return node, n.add(node)
}

func (n *Network) add(node int) error {
	ns, outer, inner := n.namespace(node), n.portOfNode(node), fmt.Sprintf("%sn%d", n.prefix, node)
	if _, err := run("", "ip", "netns", "add", ns); err != nil {
		return err
	}
	addVeth := "link add " + outer + " type veth peer name " + inner
	if n.lan != nil {
		addVeth = ""
		if err := n.addLine(outer, inner); err != nil {
			return err
		}
	}
	if err := batch(
		addVeth,
		"link set "+outer+" master "+n.bridge(),
		"link set "+outer+" up",
		"link set "+inner+" netns "+ns,
	); err != nil {
		return err
	}
	steps := []string{
		"link set lo up", "link set " + inner + " name eth0",
		"addr add " + n.address(node) + "/24 dev eth0", "link set eth0 up",
	}
	if n.cubic.Load() {
		steps = append(steps, fmt.Sprintf("route replace 10.213.%d.0/24 dev eth0 congctl cubic", n.subnet))
	}
	for _, args := range steps {
		if _, err := run("", "ip", append([]string{"-n", ns}, strings.Fields(args)...)...); err != nil {
			return err
		}
	}
	return nil
}

// Within calls f with its thread in a node's namespace; a process that f starts stays there.
func (n *Network) Within(node int, f func() error) error { return within(n.namespace(node), f) }

// Unplug takes a node's link down: nobody reaches the node, and it reaches nobody, not even clients.
func (n *Network) Unplug(node int) error { return batch("link set " + n.portOfNode(node) + " down") }

// Plug ends Unplug.
func (n *Network) Plug(node int) error { return batch("link set " + n.portOfNode(node) + " up") }

// Close removes everything of this network. What is gone already is no error.
func (n *Network) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.lan != nil {
		n.lan.close()
	}
	remove := func(node int) {
		_, _ = run("", "ip", "link", "del", n.portOfNode(node))
		_, _ = run("", "ip", "netns", "del", n.namespace(node))
	}
	for i := range n.nodes {
		remove(i)
	}
	for i := range n.clients {
		remove(firstClient + i)
	}
	_, _ = run("", "ip", "link", "del", n.bridge())
	n.releaseSubnet()
}

// batch runs several ip commands in one process.
func batch(lines ...string) error {
	_, err := run(strings.Join(lines, "\n")+"\n", "ip", "-batch", "-")
	return err
}

// run runs a command with an input and returns its output; its words are in the error.
func run(input, name string, args ...string) (string, error) {
	var out, talk bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &talk
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		return "", fmt.Errorf("netns: %s: %w", name, err)
	}
	timer := time.AfterFunc(commandLimit, func() { _ = cmd.Process.Kill() })
	defer timer.Stop()
	if err := cmd.Wait(); err != nil {
		return out.String(), fmt.Errorf("netns: %s %s: %w: %s", name, strings.Join(args, " "), err,
			strings.TrimSpace(talk.String()))
	}
	return out.String(), nil
}
