package probe

import (
	"net/netip"
	"strings"
	"testing"
)

// TestPickAddress: a node that listens on 0.0.0.0 must tell others an address of its machine. They used to dial
// 0.0.0.0, which is their own machine, so that no cluster came up and no message said why.
func TestPickAddress(t *testing.T) {
	one := func(name string, addrs ...string) netInterface {
		i := netInterface{name: name, up: name != "lo" && name != "down"}
		for _, a := range addrs {
			i.addrs = append(i.addrs, netip.MustParseAddr(a))
		}
		return i
	}
	lo := one("lo", "127.0.0.1", "::1")
	for _, x := range []struct {
		what  string
		all   []netInterface
		route string
		seed  string
		only4 bool
		want  string // or the text of the refusal
	}{
		{"one address", []netInterface{lo, one("eth0", "10.0.0.5", "fe80::1")}, "eth0", "", true, "10.0.0.5"},
		{"a bridge beside it", []netInterface{one("docker0", "172.17.0.1"), one("eth0", "10.0.0.5")}, "eth0", "", true, "10.0.0.5"},
		{"the seed is on another network", []netInterface{one("a", "10.0.0.5"), one("b", "10.1.0.5")}, "a", "10.1.0.5", true, "10.1.0.5"},
		{"no default route", []netInterface{lo, one("a", "10.0.0.5")}, "", "", true, "10.0.0.5"},
		{"no default route and two networks", []netInterface{one("b", "10.1.0.5"), one("a", "10.0.0.5")}, "", "", true, "10.0.0.5 10.1.0.5"},
		{"two addresses on the way out", []netInterface{one("a", "10.0.0.5", "10.0.0.6")}, "a", "", true, "several addresses"},
		{"a cable that is not plugged in", []netInterface{one("down", "10.0.0.9"), one("a", "10.0.0.5")}, "", "", true, "10.0.0.5"},
		{"both kinds on [::]", []netInterface{one("a", "2001:db8::5", "10.0.0.5")}, "a", "", false, "10.0.0.5"},
		{"IPv6 only", []netInterface{one("a", "fe80::1", "2001:db8::5")}, "a", "", false, "2001:db8::5"},
		{"IPv6 only, but listening on 0.0.0.0", []netInterface{one("a", "2001:db8::5")}, "a", "", true, "127.0.0.1"},
		{"no network", []netInterface{lo}, "", "", true, "127.0.0.1"},
	} {
		seed, _ := netip.ParseAddr(x.seed)
		got, err := pickAddress(x.all, x.route, seed, x.only4)
		if err != nil && !strings.Contains(err.Error(), x.want) || err == nil && got.String() != x.want {
			t.Errorf("%s: got %v, %v; want %s", x.what, got, err, x.want)
		}
	}
}

// TestDefaultRoute reads the kernel's tables as they are printed.
func TestDefaultRoute(t *testing.T) {
	const four = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
wlan0	00000000	0102A8C0	0003	0	0	600	00000000	0	0	0
eth0	00000000	0102A8C0	0003	0	0	100	00000000	0	0	0
eth1	0002A8C0	00000000	0001	0	0	10	00FFFFFF	0	0	0
*	00000000	00000000	0201	0	0	-16769024	00000000	0	0	0
`
	const zero = "00000000000000000000000000000000"
	const six = "fe80" + zero + " 40 " + zero + " 00 " + zero + " 00000100 00000001 00000000 00000001     eth1\n" +
		zero + " 00 " + zero + " 00 " + zero + " ffffffff 00000001 00000000 00200200       lo\n" +
		zero + " 00 " + zero + " 00 " + zero + " 00000400 00000001 00000000 00000003     eth0\n"
	if a, b := routeOf([]byte(four)), routeOf6([]byte(six)); a != "eth0" || b != "eth0" {
		t.Errorf("got %q and %q, want eth0 twice", a, b)
	}
}
