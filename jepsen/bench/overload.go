package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/workload"
)

const (
	overloadClients = 4          // mounts or gateways, which take the streams in turn
	overloadDir     = "overload" // of the files; also their bucket
	gatewayPort     = 9000       // of the first gateway, in the clients' namespace
)

var (
	overloadStreams = []int{1, 8, 64}
	nodeLink        = netns.Shape{Mbit: 100, Queue: 20 * time.Millisecond}
)

// overloadRun is a cluster whose nodes have limited links.
type overloadRun struct {
	testbedCluster
	e       *env
	layouts workload.Layouts
	total   int // bytes of each measurement, which its streams share
}

// overloadResult is the result of concurrent streams.
type overloadResult struct {
	rate        float64 // bytes per second of the streams that succeeded, until the last stream ended
	failures    []error
	spans, weak int   // that were written, and those without their policy's layout
	inspection  error // why spans are missing from these counts
}

// overload measures whether more streams on the same links get less done.
func (e *env) overload(ctx context.Context, _ string) error {
	e.progressf("overload: start")
	c, err := e.testbedCluster(ctx)
	if err != nil {
		return err
	}
	defer c.end()
	r := &overloadRun{testbedCluster: c, e: e, total: pick(e, 192, 64) << 20}
	if r.layouts.Client, err = c.Client(ctx); err != nil {
		return err
	}
	defer r.layouts.Client.Close()
	if _, err := c.Eggs(ctx, "mkdir", "/"+overloadDir); err != nil {
		return err
	}
	for _, n := range c.Nodes() {
		if _, err := c.Network().Shape(n.Net, nodeLink); err != nil { // it ends with the testbed
			return err
		}
	}
	if err := r.through(ctx, "mounts", func(int) (remote, error) { return mountRemote(c.mount) }); err != nil {
		return err
	}
	if err := e.addS3User(ctx, c.rig, "--admin"); err != nil {
		return err
	}
	return r.through(ctx, "gateways", r.gateway)
}

func (r *overloadRun) gateway(i int) (remote, error) {
	addr := fmt.Sprintf("%s:%d", r.e.clients.ip(), gatewayPort+i)
	args := append(r.ClientFlags(), "--listen", addr)
	d, err := r.e.daemon(r.e.clients, fmt.Sprint("gateway", i), nil, filepath.Join(r.e.bin, "eggss3"), args...)
	if err != nil {
		return remote{}, err
	}
	return s3Remote(workload.S3{URL: "http://" + addr, Access: s3Access, Secret: s3Secret}, d.end), listening(d, addr)
}

// through measures writes and reads with each number of streams, through one kind of client.
func (r *overloadRun) through(ctx context.Context, kind string, connect func(int) (remote, error)) error {
	verbs, results := []string{"write", "read"}, map[string][]overloadResult{}
	for _, streams := range overloadStreams {
		files := randomFiles(fmt.Sprint(overloadDir, "/", kind, streams), streams, r.total/streams)
		for _, verb := range verbs {
			r.e.progressf("overload: %s, %s, %s", kind, verb, plural(streams, "stream"))
			result, err := r.measure(ctx, connect, verb, files)
			if err := cmp.Or(ctx.Err(), err); err != nil {
				return err
			}
			results[verb] = append(results[verb], result)
		}
	}
	for _, verb := range verbs {
		r.report(kind, verb, results[verb])
	}
	return nil
}

// measure transfers all files at once through new clients. Spans that the nodes correct meanwhile count as weak.
func (r *overloadRun) measure(
	ctx context.Context, connect func(int) (remote, error), verb string, files []item,
) (result overloadResult, err error) {
	var clients []transfer
	for i := range min(overloadClients, len(files)) {
		client, err := connect(i)
		if err != nil {
			return result, err
		}
		defer client.close()
		clients = append(clients, map[string]transfer{"write": client.write, "read": client.read}[verb])
	}
	before, err := r.CorrectedSpans()
	if err != nil {
		return result, err
	}
	limited, cancel := context.WithTimeoutCause(ctx, transferLimit, errTransferLimit)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	var longest time.Duration
	begin := time.Now()
	for i, file := range files {
		wg.Go(func() {
			err := clients[i%len(clients)](limited, file)
			took := time.Since(begin)
			var spans int
			var weak []string
			var inspection error
			if err == nil && verb == "write" {
				spans, weak, inspection = r.layouts.Inspect(ctx, "/"+file.path)
			}
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, took)
			result.spans += spans
			result.weak += len(weak)
			result.inspection = cmp.Or(result.inspection, inspection)
			if err != nil {
				result.failures = append(result.failures, errors.Join(context.Cause(limited), err))
			}
		})
	}
	wg.Wait()
	result.rate = float64((len(files)-len(result.failures))*len(files[0].content)) / longest.Seconds()
	after, err := r.CorrectedSpans()
	result.weak = max(result.weak, after-before)
	return result, err
}

func (r *overloadRun) report(kind, verb string, results []overloadResult) {
	part := fmt.Sprintf("Overload: %d MiB from up to %d clients; each node's link has %s", r.total>>20, overloadClients,
		nodeLink)
	peak := 1.0 // not 0, in case all streams have failed
	for _, result := range results {
		peak = max(peak, result.rate)
	}
	for i, result := range results {
		streams := overloadStreams[i]
		row := func(figure, column, note string) Row {
			return Row{
				Key: overloadKey(kind, verb, streams, figure), Part: part, Column: column, Note: note,
				What: fmt.Sprintf("%s, %s, %s", kind, verb, plural(streams, "stream")),
			}
		}
		first := ""
		if len(result.failures) > 0 {
			first = "(" + result.failures[0].Error() + ")"
		}
		rep := r.e.rep
		rep.cell(row("rate", "MB/s", ""), result.rate/1e6, nil)
		rep.cell(row("share", "share", ""), result.rate/nodeLink.BytesPerSecond()/float64(len(r.Nodes())), nil)
		rep.cell(row("peak", "ratio to the peak", ""), result.rate/peak, nil)
		rep.cell(row("failed", "failed calls", first), float64(len(result.failures)), nil)
		if verb == "write" {
			rep.cell(row("weak", "spans without their policy's layout", fmt.Sprint("of ", result.spans)),
				float64(result.weak), result.inspection)
		}
	}
}

func overloadKey(kind, verb string, streams int, figure string) string {
	return fmt.Sprintf("overload.%s.%s.%d:%s", kind, verb, streams, figure)
}
