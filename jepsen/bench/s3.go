package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	s3Access  = "bench"
	s3Secret  = "bench-bench-bench-bench-bench-bench-benc"
	s3Objects = 100_000 // of the bucket that is listed
	s3Large   = 64 << 20
	s3Batch   = 1000 // keys that are deleted in one request
)

// gateway is a server that speaks S3.
type gateway struct {
	system
	url string
	end func()
	rig *rig // the cluster behind eggss3
}

// gateways are the names that BENCH_SYSTEMS has for them.
var gateways = []string{"eggss3", "minio", "versitygw", "seaweeds3"}

// s3 compares eggss3 with MinIO, and with gateways to a local directory and to SeaweedFS: all, unless some are chosen.
func (e *env) s3(ctx context.Context, part string) error {
	chosen := func(name string) bool { return slices.Contains(e.systems, name) }
	for i, start := range []func(context.Context) (*gateway, error){e.eggsS3, e.minioS3, e.versityS3, e.seaweedS3} {
		name := gateways[i]
		if ctx.Err() != nil || slices.ContainsFunc(gateways, chosen) && !chosen(name) {
			continue
		}
		s, err := start(ctx)
		if err != nil {
			e.rep.fail(part, name, name, err)
			continue
		}
		e.s3Rates(ctx, s, part)
		e.rep.add(Row{
			Key: name + ":memory", Part: part, What: s.label + " the gateway's memory at most", Unit: "MiB",
			Values: []float64{memory([]int{s.daemon}, "VmHWM")},
		})
		s.end()
	}
	return nil
}

func (e *env) s3Rates(ctx context.Context, s *gateway, part string) {
	measure := func(j job) {
		j.part = part
		e.progressf("%s %s", s.label, j.label)
		got, err := map[string][]result{}, error(nil)
		for range max(j.trials, 1) {
			var results []result
			e.dirNames++
			prefix := fmt.Sprintf("t%d/", e.dirNames)
			args := append([]string{"--only", strings.Join(j.only, ","), "--prefix", prefix}, j.args...)
			if results, err = e.s3Load(ctx, s, args); err != nil {
				break
			}
			for _, f := range results {
				got[f.Action] = append(got[f.Action], f)
			}
		}
		for _, action := range j.only {
			if action != "put" || j.variant != "many" {
				e.row(s.system, j, action, got[action], err)
			}
		}
	}
	// The first objects of a bucket wait for what a server makes then. That is no part of what is measured.
	if _, err := e.s3Load(ctx, s, []string{"--only", "put", "--prefix", "first/", "--count", "20"}); err != nil {
		e.rep.fail(part, s.label, s.name, err)
		return
	}
	for _, callers := range []int{1, 16} {
		measure(job{
			variant: fmt.Sprintf("1k.%d", callers), label: "1 KiB, " + plural(callers, "caller"), trials: e.trials,
			only: []string{"put", "get"}, args: []string{
				"--callers", strconv.Itoa(callers), "--count", "100000", "--limit", perAction.String(),
			},
		})
	}
	measure(job{
		variant: "110k.8", label: "110 KB, 8 callers", trials: e.trials, only: []string{"put", "get", "reget"},
		names: map[string]string{"get": "cold get, 110 KB, 8 callers", "reget": "warm get, 110 KB, 8 callers"},
		args:  []string{"--cold", "--callers", "8", "--count", strconv.Itoa(pick(e, 800, 80)), "--size", "110000"},
	})
	for _, callers := range []int{1, 4} {
		label := "64 MiB, " + plural(callers, "caller")
		measure(job{
			variant: fmt.Sprintf("64m.%d", callers), label: label, trials: e.trials,
			names: map[string]string{"read": "cold read, " + label, "reread": "warm read, " + label},
			only:  []string{"write", "read", "reread"}, args: []string{
				"--cold", "--callers", strconv.Itoa(callers), "--count", strconv.Itoa(pick(e, 16, 4)),
				"--size", strconv.Itoa(s3Large),
			},
		})
	}
	for _, shape := range []string{"flat", "deep"} {
		keys := thousands(s3Batch) + " " + shape + " keys"
		measure(job{
			variant: shape, label: keys, trials: e.trials, only: []string{"put", "list", "delete"},
			names: map[string]string{
				"put": "put, " + keys + ", 16 callers", "delete": "delete, " + keys + " in one request",
			},
			args: []string{"--callers", "16", "--count", strconv.Itoa(s3Batch), fmt.Sprint("--deep=", shape == "deep")},
		})
	}
	many := pick(e, s3Objects, s3Objects/10)
	measure(job{
		variant: "many", label: thousands(int64(many)) + " objects, 1,000 a page", only: []string{"put", "list"},
		args: []string{"--callers", "64", "--size", "1", "--count", strconv.Itoa(many)},
	})
}

// s3Load runs the program that measures.
func (e *env) s3Load(ctx context.Context, s *gateway, args []string) ([]result, error) {
	ctx, cancel := context.WithTimeout(ctx, workerLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(e.bin, "s3load"), append([]string{
		"--endpoint", s.url, "--access", s3Access, "--secret", s3Secret, "--pids", words(s.pids()),
	}, args...)...)
	var out, progressf bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &progressf
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("s3load %s: %w: %s", strings.Join(args, " "), err, last(progressf.String(), 300))
	}
	var results []result
	return results, json.Unmarshal(out.Bytes(), &results)
}

// eggsS3 starts three nodes and a gateway.
func (e *env) eggsS3(ctx context.Context) (*gateway, error) {
	c, err := e.cluster(ctx, 3)
	if err != nil {
		return nil, err
	}
	g, err := e.group("eggss3", "eggss3:")
	if err != nil {
		c.close()
		return nil, err
	}
	end := func() { g.end(); c.close() }
	program := filepath.Join(e.bin, "eggss3")
	err = e.addS3User(ctx, c)
	var s *gateway
	if err == nil {
		s, err = g.s3(program, func(addr string) []string { return append(c.ClientFlags(), "--listen", addr) })
	}
	if err != nil {
		end()
		return nil, err
	}
	gatewayPIDs := s.pids()
	s.pids, s.end = func() []int { return append(c.pids(), gatewayPIDs...) }, end
	s.rig = c
	return s, nil
}

// addS3User makes the account of the measurements.
func (e *env) addS3User(ctx context.Context, c *rig, flags ...string) error {
	secret := filepath.Join(c.dir, "secret")
	if err := os.WriteFile(secret, []byte(s3Secret), 0o600); err != nil {
		return err
	}
	add := []string{"user", "add", s3Access, "--access", s3Access, "--secret-file", secret}
	cmd := exec.CommandContext(ctx, filepath.Join(e.bin, "eggss3"), slices.Concat(add, flags, c.ClientFlags())...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("eggss3 user add: %w: %s", err, last(string(out), 300))
	}
	return nil
}

// minioS3 starts MinIO with one drive, and so without parity.
func (e *env) minioS3(ctx context.Context) (*gateway, error) {
	program, err := e.program(ctx, "minio", "--version")
	if err != nil {
		return nil, err
	}
	g, err := e.group("minio", "MinIO with one drive:", minioVars(s3Access, s3Secret)...)
	if err != nil {
		return nil, err
	}
	s, err := g.s3(program, g.minioArgs)
	if err == nil {
		err = awaitMinIO(ctx, s.url, nil)
	}
	if err != nil {
		g.end()
		return nil, err
	}
	return s, nil
}

// versityS3 starts versitygw over a directory.
func (e *env) versityS3(ctx context.Context) (*gateway, error) {
	program, err := e.program(ctx, "versitygw", "--version")
	if err != nil {
		return nil, err
	}
	g, err := e.group("versitygw", "versitygw over a folder:")
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(g.dir+"/data", 0o755); err != nil {
		return nil, err
	}
	s, err := g.s3(program, func(addr string) []string {
		return []string{
			"--access", s3Access, "--secret", s3Secret, "--port", addr, "--quiet", "--keep-alive",
			"posix", g.dir + "/data",
		}
	})
	if err != nil {
		g.end()
		return nil, err
	}
	return s, nil
}

// seaweedS3 starts SeaweedFS with its gateway.
func (e *env) seaweedS3(ctx context.Context) (*gateway, error) {
	weed, err := findProgram("weed")
	if err != nil {
		return nil, err
	}
	r, err := e.seaweed(ctx)
	if err != nil {
		return nil, err
	}
	g := r.group
	config := filepath.Join(g.dir, "s3.json")
	text := fmt.Sprintf(`{"identities": [{"name": "bench", "actions": ["Admin", "Read", "Write", "List", "Tagging"],
		"credentials": [{"accessKey": %q, "secretKey": %q}]}]}`, s3Access, s3Secret)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		r.end()
		return nil, err
	}
	s, err := g.s3(weed, func(addr string) []string {
		host, port, _ := strings.Cut(addr, ":")
		number, _ := strconv.Atoi(port)
		return []string{
			"s3", "-filer=" + r.filer, "-ip.bind=" + host, "-port=" + port, fmt.Sprintf("-port.grpc=%d", number+10_000),
			"-port.iceberg=0", "-config=" + config, "-localSocket=" + g.dir + "/s3.sock",
		}
	})
	if err != nil {
		r.end()
		return nil, err
	}
	s.name, s.label = "seaweeds3", "SeaweedFS's gateway:"
	return s, nil
}

// s3 starts a server that speaks S3 beside the others of the group.
func (g *group) s3(program string, args func(addr string) []string) (*gateway, error) {
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	addr := fmt.Sprintf("%s:%d", g.e.servers.ip(), ports[0])
	if err := g.serve(addr, program, args(addr)...); err != nil {
		return nil, err
	}
	var pids []int
	for _, d := range g.daemons {
		pids = append(pids, d.Process.Pid)
	}
	return &gateway{
		name: g.name, label: g.label, pids: func() []int { return pids }, daemon: pids[len(pids)-1],
		url: "http://" + addr, end: g.end,
	}, nil
}
