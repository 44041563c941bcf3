package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/progress"
)

// checkKey says whether the key file can be used.
func (cfg Config) checkKey() (all findings, usable bool) {
	file := cmp.Or(cfg.KeyFile, client.FindKeyFile())
	if full, err := filepath.Abs(file); err == nil {
		file = full
	}
	_, err := client.ReadKeyFile(file)
	if err == nil {
		all.add(OK, "", "the key file %s can be used", file)
		return all, true
	}
	do := ""
	switch eggs.KindOf(err) {
	case eggs.NotExist, eggs.Corrupt:
		do = "for a mount or program, get a key from an operator ('eggs key make --role client NAME'); nodes and " +
			"operators need the cluster's key: cluster.key in a node's data directory, " +
			"unless its --key-file says otherwise"
	case eggs.Permission:
		do = "a key gives access to the cluster: only its owner, or a group, may read it"
	}
	all.add(Fail, do, "%s",
		strings.Replace(client.PlainCause(err.Error()), strconv.Quote(file), display.Quote(file), 1))
	return all, false
}

// refusedKey says why a node refuses the key. The holder of a client or reader key needs another of that role, not the
// cluster's.
func (cfg Config) refusedKey(addr string, cause error) (all findings) {
	if key, err := client.ReadKeyFile(cfg.KeyFile); err == nil && key.Role != "" {
		all.add(Fail, fmt.Sprintf("it was revoked, was not renewed during a key rotation, or belongs to another "+
			"cluster: have an operator run 'eggs key list', revoke it if it is expired, and "+
			"'eggs key make --role %s %s'", key.Role, key.Name),
			"the node at %s refuses the %s key %s: %s", addr, key.Role, key.Name, innermost(cause))
		return all
	}
	all.add(Fail, "copy the key from that node, and see that all nodes have the same: it is cluster.key in "+
		"the data directory, unless --key-file says otherwise", "the node at %s has another key: %s", addr,
		innermost(cause))
	return all
}

// checkConnection connects to a node step by step: DNS, TCP, TLS with the key, and the protocol. It returns a
// client if all steps succeed.
func (cfg Config) checkConnection(ctx context.Context, addr string, key bool) (all findings, c *client.Client) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || port == "" {
		all.add(Fail, "write HOST:PORT, such as 10.0.0.1:3447, after --cluster or in EGGS_CLUSTER",
			"%q is not the address of a node", addr)
		return all, nil
	}
	step, cancel := context.WithTimeout(ctx, cfg.StepTimeout)
	defer cancel()
	if _, err := net.DefaultResolver.LookupHost(step, host); err != nil {
		all.add(Fail, "correct the name, or add it to DNS or to /etc/hosts on this machine",
			"the name %s leads to no address: %s", host, innermost(err))
		return all, nil
	}
	conn, err := (&net.Dialer{}).DialContext(step, "tcp", addr)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		all.add(Fail, "start eggsnode there (its log says why it ended), or name another node with --cluster",
			"nothing listens at %s: connection refused", addr)
		return all, nil
	case err != nil:
		all.add(Fail, "check that the machine is up, and allow TCP and UDP to port "+port,
			"no connection to %s: %s", addr, innermost(err))
		return all, nil
	}
	conn.Close()
	if !key {
		all.add(Warn, "fix the key first", "something listens at %s; it cannot be identified without a key", addr)
		return all, nil
	}
	began := time.Now()
	step, cancel = progress.WithTimeout(ctx, cfg.StepTimeout)
	defer cancel()
	c, err = client.Open(step, client.Config{Addrs: []string{addr}, KeyFile: cfg.KeyFile, Timeout: cfg.StepTimeout})
	switch eggs.KindOf(err) {
	case eggs.Other:
		if err == nil {
			all.add(OK, "", "%s answers: TCP, key and protocol fit (%s)", addr,
				time.Since(began).Round(time.Millisecond))
			return all, c
		}
	case eggs.Permission, eggs.WrongCluster:
		return cfg.refusedKey(addr, err), nil
	case eggs.Version:
		all.add(Fail, "install the version that the nodes have ('eggsnode --version' there)",
			"the node at %s speaks another protocol: %s", addr, innermost(err))
		return all, nil
	}
	if mismatch := cfg.CheckMTU(ctx, addr); mismatch != nil {
		return mismatch, nil
	}
	all.add(Fail, "see whether eggsnode has this port, and not its status page or another program; its log says what "+
		"it waits for", "something listens at %s, but does not answer as a node: %s", addr, innermost(err))
	return all, nil
}

// innermost returns the cause of an error in a few words.
func innermost(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "it timed out"
	}
	if dns := (*net.DNSError)(nil); errors.As(err, &dns) {
		return dns.Err
	}
	return display.RootCause(err).Error()
}
