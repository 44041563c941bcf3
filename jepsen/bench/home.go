package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/jepsen/netns"
)

const (
	home         = "/home/anna"
	lanRoundTrip = 400 * time.Microsecond // as between the machines of a small site
)

// Parts by where they run. Those that move many bytes get no delay, since its copies would take the servers' CPU time.
var (
	inHome = []string{"mount", "shared", "list", "jobs", "listing", "walks", "dataset"}
	onLAN  = []string{"mount", "shared", "list", "jobs", "listing", "walks"}
)

// makeHome runs the commands of docs/guide/install.md.
func (e *env) makeHome(ctx context.Context, c *rig) error {
	for _, args := range []string{
		"mkdir -p " + home,
		"policy set " + home + " quota=100GiB",
		"policy set /home files=changeable snapshot=7d",
		"policy set /home shards=per-subdirectory",
		"policy set " + home + " history=200GiB",
	} {
		if _, err := c.Eggs(ctx, strings.Fields(args)...); err != nil {
			return err
		}
	}
	return nil
}

// onHosts calls f with servers and clients on different hosts. So blocks use TLS, which they do not on loopback.
func (e *env) onHosts(part, title string, f func() error) error {
	newNetwork, delayed := netns.NewNetwork, slices.Contains(onLAN, part)
	if delayed {
		newNetwork = netns.NewLAN
	}
	outer := e.undo
	e.undo, e.inHome = nil, slices.Contains(inHome, part)
	defer func() {
		e.Close()
		e.undo, e.inHome, e.servers, e.clients = outer, false, place{}, place{}
	}()
	if err := e.testbedOn(newNetwork); err != nil {
		return fmt.Errorf("make the hosts of part %s: %w", part, err)
	}
	if delayed && part != "walks" { // which sets its own, once it has made its trees
		if err := e.setRoundTrip(part, title, lanRoundTrip); err != nil {
			return err
		}
	}
	return f()
}

// setRoundTrip delays the packets between clients and servers, and adds the measured round trip as a row.
func (e *env) setRoundTrip(part, title string, want time.Duration) error {
	got, err := e.servers.net.SetRoundTrip(e.clients.endpoint, e.servers.endpoint, want)
	if err != nil {
		return err
	}
	e.rep.addTrial(Row{
		Key: "network." + part, Part: title, What: "round trip between idle hosts", Unit: "ms",
		Values: []float64{got.Seconds() * 1000},
	})
	return nil
}
