package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/netns"
)

const (
	transferLimit = time.Minute // of one measurement on shaped links, which needs about 10 s
	// A link is idle when it has carried less than idleBytes in idleTime. Heartbeats stay below that.
	idleBytes = 16 << 10
	idleTime  = 250 * time.Millisecond
)

var errTransferLimit = fmt.Errorf("not done after %s", transferLimit)

// The links of the client. The servers' links are not limited.
var (
	nearLink = netns.Shape{Mbit: 50, Queue: 50 * time.Millisecond, RoundTrip: 20 * time.Millisecond}
	farLink  = netns.Shape{Mbit: 10, Queue: 50 * time.Millisecond, RoundTrip: 40 * time.Millisecond}
)

// service is the running servers of a system.
type service struct {
	connect func() (remote, error)
	end     func()
}

// contender is a system that is measured on shaped links.
type contender struct {
	system, label, about string
	start                func(context.Context) (service, error)
}

func (e *env) contenders() []contender {
	mounts := func(start func(context.Context) (*running, error)) func(context.Context) (service, error) {
		return func(ctx context.Context) (service, error) {
			r, err := start(ctx)
			if err != nil {
				return service{}, err
			}
			return service{connect: func() (remote, error) { return mountRemote(r.mount) }, end: r.end}, nil
		}
	}
	eggsFS := func(ctx context.Context) (*running, error) {
		c, err := e.testbedCluster(ctx)
		return &running{mount: c.mount, end: c.end}, err
	}
	all := []contender{
		{"tcp", "plain TCP", "one connection, one round trip for each file or piece, nothing stored", e.plainTCP},
		{"mount", "EggsFS", "three nodes with two disks each; the client sends 4+2, or three copies", mounts(eggsFS)},
	}
	for _, h := range e.hosts() {
		if h.system == "seaweedfs" || h.system == "cephfs" {
			all = append(all, contender{h.system, h.label, h.about + "; the client sends one copy", mounts(h.start)})
		}
	}
	return all
}

// chooseNetworks is choose for the suite networks.
func (e *env) chooseNetworks(parts, systems string) (err error) {
	var known []string
	for _, c := range e.contenders() {
		known = append(known, c.system)
	}
	if e.systems, err = subset("system", systems, known); err != nil {
		return err
	}
	e.parts, err = subset("part", parts, []string{"streams", "column", "small", "overload"})
	return err
}

// subset returns the names in a list, or all known ones if it is empty.
func subset(kind, list string, known []string) ([]string, error) {
	if list == "" {
		return known, nil
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no %s is called %q; there are %s", kind, name, strings.Join(known, ", "))
		}
	}
	return names, nil
}

// networks is the suite on shaped links.
func (e *env) networks(ctx context.Context) error {
	if err := e.testbed(); err != nil {
		return err
	}
	e.rep.describe("links", "between network namespaces, with TCP Cubic. Writes end with fsync(2), and reads use a "+
		"new client. *Share* is useful bytes as a part of the links' rate. *Wire* is bytes on the wire per useful "+
		"byte, in the direction of the data")
	compared := e.wants("streams") || e.wants("column") || e.wants("small")
	for _, c := range e.contenders() {
		if !compared || !slices.Contains(e.systems, c.system) || ctx.Err() != nil {
			continue
		}
		e.rep.describe(c.label, c.about)
		e.progressf("%s: start", c.label)
		syscall.Sync() // what the one before has written is not this one's load
		s, err := c.start(ctx)
		if err == nil {
			err = errors.Join(e.onLink(ctx, c, s, nearLink), e.onLink(ctx, c, s, farLink))
			s.end()
		}
		if err != nil && ctx.Err() == nil {
			e.rep.fail("Not measured", c.label, "", err)
		}
	}
	e.part(ctx, "overload", "Not measured", e.overload)
	return nil
}

// linkRun measures one system on one link.
type linkRun struct {
	contender
	service
	e     *env
	shape netns.Shape
	link  *netns.Link
}

// linkJob is one measurement: a client transfers files, one after the other.
type linkJob struct {
	key, what string
	verb      string // write, read or column
	files     []item
}

// linkJobs returns the chosen jobs of a link, in order. A job without a key only prepares the next ones.
func (e *env) linkJobs(shape netns.Shape) (jobs []linkJob) {
	near := shape == nearLink
	mib := pick(e, 8, 4)
	if near {
		mib *= 4
	}
	large := randomFiles(fmt.Sprint("large", shape.Mbit), 1, mib<<20)
	if e.wants("streams") {
		jobs = append(jobs, linkJob{"write", fmt.Sprintf("write %d MiB", mib), "write", large},
			linkJob{"read", fmt.Sprintf("read %d MiB", mib), "read", large})
	}
	if near && e.wants("column") {
		if len(jobs) == 0 {
			jobs = append(jobs, linkJob{"", "write a table", "write", large})
		}
		jobs = append(jobs, linkJob{"column", "read 256 KiB of every 4 MiB", "column", large})
	}
	if near && e.wants("small") {
		count := pick(e, 30, 10)
		for _, size := range []int{4000, 110_000} {
			files := randomFiles(fmt.Sprint("small", size), count, size)
			for _, verb := range []string{"write", "read"} {
				what := fmt.Sprintf("%s %d files of %d KB", verb, count, size/1000)
				jobs = append(jobs, linkJob{fmt.Sprint(verb, size), what, verb, files})
			}
		}
	}
	return jobs
}

// onLink shapes the clients' link, and adds two rows for each job: its speed, and its bytes on the wire.
func (e *env) onLink(ctx context.Context, c contender, s service, shape netns.Shape) error {
	link, err := e.clients.net.Shape(e.clients.endpoint, shape)
	if err != nil {
		return err
	}
	r := linkRun{c, s, e, shape, link}
	for _, j := range e.linkJobs(shape) {
		if ctx.Err() != nil {
			break
		}
		e.progressf("%s, %d Mbit/s: %s", c.label, shape.Mbit, j.what)
		took, wire, err := r.measure(ctx, j)
		if j.key != "" || err != nil {
			r.report(j, took, wire, err)
		}
	}
	return link.Close()
}

// measure does a job through a new client. wire includes what the client was still reading ahead at the end.
func (r linkRun) measure(ctx context.Context, j linkJob) (took time.Duration, wire uint64, err error) {
	client, err := r.connect()
	if err != nil {
		return 0, 0, err
	}
	defer client.close()
	ctx, cancel := context.WithTimeoutCause(ctx, transferLimit, errTransferLimit)
	defer cancel()
	before, err := r.idleTraffic(ctx)
	if err != nil {
		return 0, 0, err
	}
	do := map[string]transfer{"write": client.write, "read": client.read, "column": client.readColumn}[j.verb]
	begin := time.Now()
	for _, file := range j.files {
		if err := do(ctx, file); err != nil {
			return 0, 0, cmp.Or(context.Cause(ctx), err)
		}
	}
	took = time.Since(begin)
	after, err := r.idleTraffic(ctx)
	if j.verb == "write" {
		return took, after.Sent - before.Sent, err
	}
	return took, after.Received - before.Received, err
}

// idleTraffic waits until the link is idle, and returns its counters.
func (r linkRun) idleTraffic(ctx context.Context) (netns.Traffic, error) {
	now, err := r.link.Traffic()
	for err == nil && backoff.Sleep(ctx, idleTime) {
		before := now.Sent + now.Received
		now, err = r.link.Traffic()
		if now.Sent+now.Received < before+idleBytes {
			return now, err
		}
	}
	return now, cmp.Or(err, context.Cause(ctx))
}

func (r linkRun) report(j linkJob, took time.Duration, wire uint64, err error) {
	add := func(figure, unit string, value float64) {
		r.e.rep.cell(Row{
			Key:  fmt.Sprintf("%s.%dmbit.%s:%s", r.system, r.shape.Mbit, j.key, figure),
			Part: "A client's link: " + r.shape.String(), What: j.what + ": " + figure, Column: r.label, Unit: unit,
		}, value, err)
	}
	useful := float64(len(j.files) * len(j.files[0].content))
	switch {
	case j.verb == "column":
		useful *= float64(columnPiece) / columnStride
		add("time", "s", took.Seconds())
	case len(j.files) > 1:
		add("rate", "/s", float64(len(j.files))/took.Seconds())
	default:
		add("share", "", useful/took.Seconds()/r.shape.BytesPerSecond())
	}
	add("wire", "", float64(wire)/useful)
}
