// Package nodeaddr parses the addresses of nodes as people write them, and tells whether they are a cluster's.
package nodeaddr

import (
	"net"
	"strings"
)

const defaultPort = "3447"

// Parse returns HOST:PORT for each address in a comma-separated list, which may have spaces and omit the default port.
func Parse(text string) (all []string) {
	for addr := range strings.SplitSeq(text, ",") {
		addr = strings.TrimSpace(addr)
		host := strings.Trim(addr, "[]")
		if addr == "" {
			continue
		}
		if !strings.Contains(addr, ":") || net.ParseIP(host) != nil {
			addr = net.JoinHostPort(host, defaultPort)
		}
		all = append(all, addr)
	}
	return all
}
