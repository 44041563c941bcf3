package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"eggsfs/internal/settings/units"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/promtool"
)

// fewFiles limits the rows that handle one file after the other.
const fewFiles = 100

// treeShapes return the directory of each file.
var treeShapes = map[string]func(file int) string{
	"wide":  func(i int) string { return fmt.Sprintf("a%d/b%d", i/50, i/5%10) },
	"deep":  func(i int) string { return fmt.Sprint("c", i/20, strings.Repeat("/d", i/2%10)) },
	"flat":  func(int) string { return "" },
	"large": func(int) string { return "" },
}

// background matches the methods that the nodes call on their own. They are not counted, whoever has called them.
var background = regexp.MustCompile(`usage|retained|_stored|_on_disk|get_facts|count_safety|assess_spans|` +
	`epoch_unpin|compare_versions|record_search|shard_stat|stat_(links|volumes)|` +
	`list_(registrations|dirs|transient|lost|links|nameless|unsafe|narrow|colocated)`)

// requestSeries matches a count of requests, with its kind and its method.
var requestSeries = regexp.MustCompile(`^eggsfs_request_seconds_count{.*kind="(\w+)",method="(\w+)"`)

// featurePlan is what the part features measures.
type featurePlan struct {
	rows  []feature
	shape string
	sizes []int // files in the tree
	nodes int
	delay time.Duration // added to the client's round trips
}

// featureChoice is the flags that make a featurePlan.
type featureChoice struct{ rows, shape, sizes, delay string }

func featureFlags(f *flag.FlagSet) *featureChoice {
	c := &featureChoice{}
	f.StringVar(&c.rows, "rows", cmp.Or(os.Getenv("BENCH_ROWS"), "*"), "")
	f.StringVar(&c.shape, "shape", cmp.Or(os.Getenv("BENCH_SHAPE"), "wide"), "")
	f.StringVar(&c.sizes, "sizes", cmp.Or(os.Getenv("BENCH_SIZES"), "500,5000"), "")
	f.StringVar(&c.delay, "delay", cmp.Or(os.Getenv("BENCH_DELAY"), "5ms"), "")
	return c
}

// chooseFeatures sets the plan.
func (e *env) chooseFeatures(c *featureChoice) (err error) {
	p, chosen := featurePlan{shape: c.shape, nodes: 3}, map[string]bool{}
	for pattern := range strings.SplitSeq(c.rows, ",") {
		known := false
		for _, f := range features {
			if matches, _ := path.Match(pattern, f.name); matches { // a malformed pattern matches nothing
				chosen[f.name], known = true, true
			}
		}
		if !known {
			return fmt.Errorf("--rows: no row is called %q", pattern)
		}
	}
	p.rows = slices.DeleteFunc(slices.Clone(features), func(f feature) bool { return !chosen[f.name] })
	if treeShapes[c.shape] == nil {
		return fmt.Errorf("--shape %s: must be wide, deep, flat or large", c.shape)
	}
	for text := range strings.SplitSeq(c.sizes, ",") {
		files, err := strconv.Atoi(text)
		if err != nil || files <= 0 {
			return fmt.Errorf("--sizes %s: must be positive numbers of files", c.sizes)
		}
		p.sizes = append(p.sizes, files)
	}
	if p.delay, err = units.ParseDuration(c.delay); err != nil {
		return fmt.Errorf("--delay: %w", err)
	}
	e.plan = p
	return nil
}

// features measures the rows of the plan. Each size and trial has a new cluster.
func (e *env) features(ctx context.Context, title string) error {
	e.rep.describe("features", fmt.Sprintf("a %s tree, a delay of %s, and no garbage collection or backups in the "+
		"background. All figures but the time are for each item", e.plan.shape, e.plan.delay))
	var turns []turn
	for _, files := range e.plan.sizes {
		label := plural(files, "file")
		measureRows := func(r *featureRun) {
			for _, f := range e.plan.rows {
				cost, err := r.measure(ctx, f)
				if ctx.Err() != nil {
					return // interrupted: finish says so
				}
				line := Row{Part: title, Key: fmt.Sprint(files, ".", f.name), What: f.name + ", " + label}
				e.progressf("%s: %v", line.What, cost.requests)
				e.addCost(line, cost, err)
			}
		}
		trial := func() error { return e.onFeatureRun(ctx, files, measureRows) }
		turns = append(turns, turn{label: label, build: e.build, run: trial})
	}
	e.takeTurns(ctx, title, e.trials, turns)
	return nil
}

// featureRun is a cluster with a tree.
type featureRun struct {
	testbedCluster
	e       *env
	replica *rig // nil until a row needs it
	source  string
	names   []string // of the tree's files, sorted
	entries int
}

// featureCost is what one run of a row has taken in all.
type featureCost struct {
	items               int
	took                time.Duration
	requests            map[string]float64 // by kind, and by kind and method
	clientCPU, nodesCPU float64            // seconds
}

// onFeatureRun calls f with a new cluster that has a tree of so many files.
func (e *env) onFeatureRun(ctx context.Context, files int, f func(*featureRun)) error {
	return e.onHosts("features", "", func() error {
		r := &featureRun{e: e}
		if err := r.start(ctx, files); err != nil {
			return err
		}
		f(r)
		return nil
	})
}

// start leaves it to onHosts to end everything.
func (r *featureRun) start(ctx context.Context, files int) (err error) {
	e := r.e
	if e.plan.delay > 0 {
		cable, err := e.clients.net.Impair(e.clients.endpoint, netns.Impairment{Delay: e.plan.delay / 2}, 0)
		if err != nil {
			return err
		}
		e.undo = append(e.undo, cable.Close)
	}
	if r.rig, err = r.startCluster(ctx); err != nil {
		return err
	}
	if r.group, err = e.group("features", ""); err != nil {
		return err
	}
	r.source = filepath.Join(r.dir, "source")
	if err := r.makeTree(files); err != nil {
		return err
	}
	for _, args := range [][]string{{"put", "-r", r.source, "/shared"}, {"mkdir", "/buckets"}} {
		if _, err := r.Eggs(ctx, args...); err != nil {
			return err
		}
	}
	return e.addS3User(ctx, r.rig, "--config", os.DevNull, "--dir", "/buckets")
}

// startCluster starts nodes without garbage collection and backups, whose requests would count for some row.
func (r *featureRun) startCluster(ctx context.Context) (*rig, error) {
	c, err := r.e.cluster(ctx, r.e.plan.nodes, "--gc-interval", "24h", "--backup-dir", "off")
	r.e.undo = append(r.e.undo, c.close)
	return c, err
}

// makeTree writes the local tree. Every fifth small file needs blocks, and the others are inline.
func (r *featureRun) makeTree(files int) error {
	sizes := []int{2000, 2000, 2000, 2000, 110_000}
	if r.e.plan.shape == "large" {
		files, sizes = max(files/500, 1), []int{64 << 20}
	}
	random := rand.NewChaCha8([32]byte{1})
	for i := range files {
		name := path.Join(treeShapes[r.e.plan.shape](i), fmt.Sprint("f", i))
		local, content := filepath.Join(r.source, name), make([]byte, sizes[i%len(sizes)])
		_, _ = random.Read(content) // it never fails
		err := errors.Join(os.MkdirAll(filepath.Dir(local), 0o755), os.WriteFile(local, content, 0o644))
		if err != nil {
			return err
		}
		r.names = append(r.names, name)
	}
	slices.Sort(r.names)
	s, err := sizeOf(r.source)
	r.entries = int(s.files + s.dirs)
	return err
}

// shell is the variables and the directory of a row's scripts.
type shell map[string]string

func (s shell) run(ctx context.Context, script string) (cpu time.Duration, err error) {
	const prelude = `cd "$work"; same() { eggs get -r "$1" same; diff -r "$source" same >&2; }; `
	args := []string{"env"}
	for name, value := range s {
		args = append(args, name+"="+value)
	}
	args = append(args, "bash", "-e", "-o", "pipefail", "-c", prelude+script)
	if _, cpu, err = command(ctx, args); err != nil {
		_, why, _ := strings.Cut(err.Error(), prelude) // the variables would fill a page
		return 0, errors.New(why)
	}
	return cpu, nil
}

// shell returns the variables that the comment of feature lists, and those that the programs read.
func (r *featureRun) shell(f feature, count int) (shell, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	bin, err := filepath.Abs(r.e.bin)
	if err != nil {
		return nil, err
	}
	name := strings.ReplaceAll(f.name, "_", "-") // as a bucket needs it
	tree, work := "/shared", filepath.Join(r.dir, "work-"+name)
	if f.own {
		tree = "/" + name + "/tree"
	}
	return shell{
		"source": r.source, "tree": tree, "dir": "/" + name, "work": work, "load": self + " load",
		"few":   tree + "/" + strings.Join(r.names[:min(len(r.names), fewFiles)], " "+tree+"/"),
		"files": strconv.Itoa(len(r.names)), "count": strconv.Itoa(count),

		"PATH": bin + ":" + os.Getenv("PATH"), "TMPDIR": work, "AWS_EC2_METADATA_DISABLED": "true",
		"EGGS_CLUSTER": strings.Join(r.Addrs(), ","), "EGGS_KEY_FILE": r.Key(), "EGGS_SETTINGS": os.DevNull,
	}, os.Mkdir(work, 0o755)
}

// measure prepares a row, runs it, and checks its result.
func (r *featureRun) measure(ctx context.Context, f feature) (cost featureCost, err error) {
	counts := map[itemKind]int{perEntry: r.entries, perFile: len(r.names), perFewFile: min(len(r.names), fewFiles)}
	cost.items = counts[f.per]
	sh, err := r.shell(f, cost.items)
	if err != nil {
		return cost, err
	}
	defer os.RemoveAll(sh["work"])
	if err := r.setUp(ctx, f, sh); err != nil {
		return cost, fmt.Errorf("setup: %w", err)
	}
	client, stop, err := r.startClient(f, sh)
	if err != nil {
		return cost, err
	}
	defer stop()
	script := "exec " + f.run + " >out"
	if f.again {
		if _, err := sh.run(ctx, script); err != nil {
			return cost, fmt.Errorf("setup: %w", err)
		}
	}
	servers := []*rig{r.rig}
	if sh["replica"] != "" {
		servers = append(servers, r.replica)
	}
	before, err := usedSoFar(client, servers)
	if err != nil {
		return cost, err
	}
	var cpu time.Duration
	begin := time.Now()
	if err := r.e.clients.within(func() (err error) { cpu, err = sh.run(ctx, script); return err }); err != nil {
		return cost, err
	}
	cost.took = time.Since(begin)
	after, err := usedSoFar(client, servers)
	if err != nil {
		return cost, err
	}
	cost.clientCPU = after.clientCPU - before.clientCPU + cpu.Seconds()
	cost.nodesCPU = after.nodesCPU - before.nodesCPU
	cost.requests = after.requests
	for name, n := range before.requests {
		cost.requests[name] -= n
	}
	maps.DeleteFunc(cost.requests, func(_ string, n float64) bool { return n == 0 })
	if _, err := sh.run(ctx, f.check); err != nil {
		return cost, fmt.Errorf("wrong result: %w", err)
	}
	return cost, nil
}

// setUp makes what a row works on. The gateway of the setup ends, so that the row begins with empty caches.
func (r *featureRun) setUp(ctx context.Context, f feature, sh shell) (err error) {
	steps := []string{"eggs mkdir $dir"}
	if f.own {
		steps = append(steps, "eggs put -r $source $tree")
	}
	switch {
	case strings.HasPrefix(f.name, "mirror"):
		if r.replica == nil {
			replica, err := r.startCluster(ctx)
			if err != nil {
				return err
			}
			r.replica = replica
		}
		sh["replica"] = strings.Join(r.replica.ClientFlags(), " ")
		steps = append(steps, "eggs $replica volume make $dir", "eggs $replica mirror follow $dir $EGGS_CLUSTER$tree")
	case strings.HasPrefix(f.name, "s3_"):
		_, stop, err := r.startClient(f, sh)
		if err != nil {
			return err
		}
		defer stop()
		steps = append(steps, "$load s3_bucket 1")
	}
	_, err = sh.run(ctx, strings.Join(append(steps, f.setup), "; "))
	return err
}

// startClient starts the row's mount or gateway on the client's host, if it has one.
func (r *featureRun) startClient(f feature, sh shell) (pids []int, stop func(), err error) {
	switch {
	case strings.HasPrefix(f.name, "mount_"):
		s, unmount, err := r.mount()
		sh["mnt"] = s.dir
		return []int{s.daemon}, unmount, err
	case strings.HasPrefix(f.name, "s3_"):
		addr := fmt.Sprintf("%s:%d", r.e.clients.ip(), gatewayPort)
		args := append(r.ClientFlags(), "--config", os.DevNull, "--dir", "/buckets", "--listen", addr)
		d, err := r.e.daemon(r.e.clients, "gateway", nil, filepath.Join(r.e.bin, "eggss3"), args...)
		if err != nil {
			return nil, nil, err
		}
		sh["endpoint"] = "http://" + addr
		return []int{d.Process.Pid}, d.end, listening(d, addr)
	}
	return nil, func() {}, nil
}

// usedSoFar returns the requests and the CPU time since the processes have started.
func usedSoFar(client []int, servers []*rig) (featureCost, error) {
	used, pages := featureCost{requests: map[string]float64{}, clientCPU: ticks(client)}, map[string]string{}
	for _, c := range servers {
		used.nodesCPU += ticks(c.pids())
		for _, n := range c.Nodes() {
			pages[n.Addr] = n.HTTP
		}
	}
	scrape, err := promtool.Get(pages)
	for series, n := range scrape.Values {
		if m := requestSeries.FindStringSubmatch(series); m != nil && !background.MatchString(m[2]) {
			used.requests[m[1]] += n
			used.requests[m[1]+":"+m[2]] += n
		}
	}
	return used, err
}

// addCost adds a trial to each cell of a line of the table. A failure is in the first cell.
func (e *env) addCost(line Row, cost featureCost, failure error) {
	add := func(key, column, unit string, value float64) {
		cell := line
		cell.Key, cell.Column, cell.Unit, cell.Values = line.Key+"."+key, column, unit, []float64{value}
		if failure != nil {
			cell.Failed = oneLine(failure)
		}
		e.rep.addTrial(cell)
	}
	add("time", "time", "s", cost.took.Seconds())
	if failure != nil {
		return
	}
	items := float64(cost.items)
	if e.plan.delay > 0 {
		add("trips", "round trips", "", cost.took.Seconds()/e.plan.delay.Seconds()/items)
	}
	add("queries", "queries", "", cost.requests["query"]/items)
	add("changes", "changes", "", cost.requests["change"]/items)
	add("client", "CPU of the client", "µs", cost.clientCPU*1e6/items)
	add("nodes", "CPU of the nodes", "µs", cost.nodesCPU*1e6/items)
}
