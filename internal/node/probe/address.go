package probe

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// netInterface has what matters of a network interface when an address for others is chosen.
type netInterface struct {
	name  string
	up    bool
	addrs []netip.Addr
}

// FindAddress returns the address by which others reach this machine. only4 excludes IPv6.
func FindAddress(ctx context.Context, seeds []string, only4 bool) (netip.Addr, error) {
	return pickAddress(interfaces(), defaultRoute(), towardsSeed(ctx, seeds), only4)
}

// Unspecified reports whether an address stands for all addresses of this machine.
func Unspecified(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	ip, perr := netip.ParseAddr(host)
	return err == nil && (host == "" || perr == nil && ip.IsUnspecified())
}

// towardsSeed returns the address from which this machine reaches the first seed on another machine. It sends nothing.
func towardsSeed(ctx context.Context, seeds []string) netip.Addr {
	for _, seed := range seeds {
		conn, err := (&net.Dialer{Timeout: DialTimeout}).DialContext(ctx, "udp", seed)
		if err != nil {
			continue
		}
		from, err := netip.ParseAddrPort(conn.LocalAddr().String())
		conn.Close()
		if err == nil && !from.Addr().IsLoopback() {
			return from.Addr().Unmap()
		}
	}
	return netip.Addr{}
}

// pickAddress chooses the address by which others reach this machine: the one towards a seed, else that of the default
// route's interface, else the only one that there is. A machine without any gets the loopback address.
func pickAddress(all []netInterface, route string, seed netip.Addr, only4 bool) (netip.Addr, error) {
	if seed.IsValid() && (seed.Is4() || !only4) {
		return seed, nil
	}
	var first, rest []netip.Addr
	for _, i := range all {
		for _, a := range i.addrs {
			switch {
			case !i.up || !a.IsGlobalUnicast() || only4 && !a.Is4():
			case i.name == route:
				first = append(first, a)
			default:
				rest = append(rest, a)
			}
		}
	}
	for _, some := range [][]netip.Addr{first, rest} {
		if slices.ContainsFunc(some, netip.Addr.Is4) {
			some = slices.DeleteFunc(some, netip.Addr.Is6)
		}
		switch len(some) {
		case 0:
		case 1:
			return some[0], nil
		default:
			slices.SortFunc(some, netip.Addr.Compare)
			return netip.Addr{}, fmt.Errorf("this machine has several addresses (%s)",
				strings.Trim(fmt.Sprint(some), "[]"))
		}
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1}), nil
}

func interfaces() []netInterface {
	var all []netInterface
	list, err := net.Interfaces()
	if err != nil {
		return nil
	}
	for _, i := range list {
		one := netInterface{name: i.Name, up: i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0}
		addrs, err := i.Addrs()
		if err != nil {
			continue
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				one.addrs = append(one.addrs, p.Addr().Unmap())
			}
		}
		all = append(all, one)
	}
	return all
}

// defaultRoute returns the interface of the default route, or "" without one.
func defaultRoute() string {
	four, _ := os.ReadFile("/proc/net/route")
	six, _ := os.ReadFile("/proc/net/ipv6_route")
	return cmp.Or(routeOf(four), routeOf6(six))
}

// routeOf reads /proc/net/route: interface, destination, gateway, flags, count, use, metric, mask …
// Package procfs refuses the whole table if a metric is negative, as older kernels print those above 2^31.
func routeOf(table []byte) string {
	name, least := "", ""
	for in := bufio.NewScanner(bytes.NewReader(table)); in.Scan(); {
		f := strings.Fields(in.Text())
		if len(f) < 8 || f[1] != "00000000" || f[7] != "00000000" {
			continue
		}
		if metric := fmt.Sprintf("%12s", f[6]); name == "" || metric < least {
			name, least = f[0], metric
		}
	}
	return name
}

// routeOf6 reads /proc/net/ipv6_route: destination, its length, source, its length, gateway, … and interface last.
// Routes that lead nowhere are on lo.
func routeOf6(table []byte) string {
	for in := bufio.NewScanner(bytes.NewReader(table)); in.Scan(); {
		f := strings.Fields(in.Text())
		if len(f) == 10 && strings.Trim(f[0], "0") == "" && f[1] == "00" && f[9] != "lo" {
			return f[9]
		}
	}
	return ""
}

// Reaches reports whether addr reaches a process on this machine that listens on the address listen.
func Reaches(ctx context.Context, addr, listen string) bool {
	if addr == listen {
		return true
	}
	host, port, _ := net.SplitHostPort(addr)
	listenHost, listenPort, _ := net.SplitHostPort(listen)
	if port != listenPort {
		return false
	}
	var own []netip.Addr
	if !Unspecified(listen) {
		own = resolveHost(ctx, listenHost)
	} else {
		for _, i := range interfaces() {
			own = append(own, i.addrs...)
		}
	}
	found := false
	for _, a := range resolveHost(ctx, host) {
		// Debian gives the machine's own name 127.0.1.1, which no interface lists.
		if slices.Contains(own, a) || a.IsLoopback() && Unspecified(listen) {
			found = true
		} else if !a.IsLoopback() {
			return false // a name for several nodes
		}
	}
	return found
}

// resolveHost returns the addresses of a host, or none if they can't be found soon.
func resolveHost(ctx context.Context, host string) []netip.Addr {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a.Unmap()}
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all
}
