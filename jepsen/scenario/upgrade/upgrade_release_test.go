//go:build upgrade

package upgrade

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/releases"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// release is a released commit, from which clusters are upgraded.
type release struct {
	number   string
	protocol int // the newest that it speaks

	source, bin string // folders
}

// TestUpgradeFromRelease: a cluster of each release comes to the binaries of this checkout.
//
// The last release is upgraded node by node while clients work: see upgradeFrom, shareDuringUpgrade, rollBackWithHold,
// undeleteAfterUpgrade, featuresDuringUpgrade and uploadsAcrossReleases. Earlier releases are migrated: see
// migrateFrom. The one before the last also goes through that without a stop: see upgradeThrough.
//
// EGGS_UPGRADE_FROM chooses releases, separated by commas. The default is all.
func TestUpgradeFromRelease(t *testing.T) {
	needs.Mount(t)
	needs.Programs(t, "git", "setfattr", "getfattr", "setfacl", "setpriv", "curl")
	var parts []string
	ran := false
	for _, r := range chooseReleases(t, os.Getenv("EGGS_UPGRADE_FROM")) {
		part := func(prefix string, test func(*testing.T, release)) {
			parts = append(parts, prefix+r.Number)
			t.Run(prefix+r.Number, func(t *testing.T) {
				ran = true
				test(t, build(t, r))
			})
		}
		if wire.NeedsMigration(uint32(r.Protocol)) {
			part("migrate-", migrateFrom)
			if next := successor(t, r); !wire.NeedsMigration(uint32(next.Protocol)) {
				part("through-", func(t *testing.T, r release) { upgradeThrough(t, r, build(t, next)) })
			}
			continue
		}
		part("", upgradeFrom)
		part("sharing-", shareDuringUpgrade)
		part("hold-", rollBackWithHold)
		part("undelete-", undeleteAfterUpgrade)
		part("features-", featuresDuringUpgrade)
		part("uploads-", uploadsAcrossReleases)
	}
	if !ran {
		t.Errorf("no part was selected; these releases have the parts %v", parts)
	}
}

// chooseReleases returns what releases.Find does for each of some names, or all releases for "".
func chooseReleases(t *testing.T, names string) (chosen []releases.Release) {
	t.Helper()
	if names == "" {
		all, err := releases.All("../../..")
		require.NoError(t, err)
		return all
	}
	for name := range strings.SplitSeq(names, ",") {
		r, err := releases.Find("../../..", name)
		require.NoError(t, err)
		chosen = append(chosen, r)
	}
	return chosen
}

func successor(t *testing.T, r releases.Release) releases.Release {
	all := chooseReleases(t, "")
	return all[slices.Index(all, r)+1]
}

func build(t *testing.T, r releases.Release) release {
	t.Helper()
	source := t.TempDir()
	bin, err := r.Build(t.Context(), "../../..", source)
	require.NoError(t, err)
	return release{number: r.Number, protocol: r.Protocol, source: source, bin: bin}
}

// stopNode stops a node as the upgrade guide says: once the new eggs allows it, unless there are fewer than three.
func stopNode(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	t.Helper()
	if len(c.Nodes()) >= 3 {
		wait.NoError(t, "it is ok to stop "+n.Name(), func() error {
			ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
			defer cancel()
			_, err := c.EggsOf(ctx, scenario.Binaries(), "node", "ok-to-stop", n.Addr)
			if err != nil {
				time.Sleep(scenario.PollPause)
			}
			return err
		})
	}
	require.NoError(t, n.Stop())
}

// upgradeNode restarts a node with the binary of this checkout, and waits until the cluster is healthy.
func upgradeNode(t *testing.T, c *cluster.Cluster, n *cluster.Node, whileStopped ...func()) {
	t.Helper()
	stopNode(t, c, n)
	for _, work := range whileStopped {
		work()
	}
	n.Bin = scenario.Binaries()
	scenario.StartNode(t, n)
	scenario.WaitHealthy(t, c)
}

// The load is busy while nodes restart and the protocol rises. During the other steps, it would take most of the
// processor time.
const busyPause, quietPause = 60 * time.Millisecond, 500 * time.Millisecond

// upgradeFrom upgrades a cluster while a writer and a reader work through mounts of the release. At each step, old and
// new mounts write files of all sorts and read everything that was written so far, and old and new eggs commands do all
// that they can. In the end the cluster speaks the newest protocol, which it chose by itself, and fsck finds no fault.
// Some files stay open on a mount of the release throughout: see openFiles.
func upgradeFrom(t *testing.T, r release) {
	old := r.bin
	oldProgram, newProgram := buildProgram(t, r.source), buildProgram(t, "../../..")
	c := scenario.StartOf(t, old, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	l := scenario.StartMountLoad(t, c, busyPause)
	m, err := c.MountOf(scenario.Binaries())
	require.NoError(t, err)
	u := &upgrade{t: t, c: c, old: scenario.Mount(t, c), now: m.Dir, oldBin: old, load: l, trees: map[string]string{}}
	u.modes = startWriteModes(u)
	open := openFilesOn(u)

	u.quietStep("no node is new")
	runProgram(t, c, newProgram, "new program")
	var endRemovals func()
	for i, name := range []string{"one node is new", "two nodes are new", "all nodes are new"} {
		if v := protocol(t, c); v != r.protocol {
			t.Fatalf("the cluster speaks protocol %d, though node %d cannot", v, i+1)
		}
		if i == 2 {
			endRemovals = u.startRemovals()
		}
		upgradeNode(t, c, c.Node(i), open.write)
		if rising := i == 2 && protocol(t, c) < int(wire.MaxVersion); rising {
			u.step(name)
		} else {
			u.quietStep(name)
		}
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	if r.protocol < int(wire.MaxVersion) {
		t.Logf("the cluster went from protocol %d to %d", r.protocol, wire.MaxVersion)
		u.quietStep("the protocol is new")
	}
	endRemovals()
	open.finish()
	runProgram(t, c, oldProgram, "old program")
	u.snapshots()
	u.modes.end()
	u.fields()
	l.End()
	for _, bin := range []string{scenario.Binaries(), old} {
		if out, err := c.EggsOf(t.Context(), bin, "fsck"); err != nil || !strings.HasPrefix(string(out), "clean: ") {
			t.Errorf("%s/eggs fsck: %v\n%s", bin, err, out)
		}
	}
}

// waitProtocol waits until the cluster speaks a protocol version.
func waitProtocol(t *testing.T, c *cluster.Cluster, want int) {
	t.Helper()
	for limit := time.Now().Add(cluster.ReadyLimit); protocol(t, c) != want; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatalf("the cluster speaks protocol %d, want %d", protocol(t, c), want)
		}
	}
}

// upgrade is a cluster on its way from the release to this checkout.
type upgrade struct {
	t        *testing.T
	c        *cluster.Cluster
	old, now string            // a mount of the release, and one of this checkout
	oldBin   string            // folder of the release's binaries
	trees    map[string]string // the manifest of each directory when it was written
	load     *scenario.MountLoad
	modes    *writeModes
}

// quietStep is step with little load.
func (u *upgrade) quietStep(name string) {
	u.t.Helper()
	u.load.SetPause(quietPause)
	defer u.load.SetPause(busyPause)
	u.step(name)
}

// step writes a tree through each of the two mounts, reads all trees through both, and tries the commands.
func (u *upgrade) step(name string) {
	u.t.Helper()
	begin := time.Now()
	for _, x := range []struct{ mount, folder string }{{u.old, "old mount, "}, {u.now, "new mount, "}} {
		folder := x.folder + name
		scenario.Sh(u.t, filesOfAllSorts, x.mount+"/"+folder)
		u.trees[folder] = manifest(u.t, x.mount+"/"+folder)
	}
	for folder, want := range u.trees {
		for _, mount := range []string{u.old, u.now} {
			if got := manifest(u.t, mount+"/"+folder); got != want {
				u.t.Fatalf("%s: in %q there is now\n%s\nand was\n%s", name, mount+"/"+folder, got, want)
			}
		}
	}
	u.modes.step(name)
	read := time.Now()
	for _, bin := range []string{u.oldBin, scenario.Binaries()} {
		scenario.Sh(u.t, commands, bin, strings.Join(u.c.Addrs(), ","), u.c.Key(), u.t.TempDir())
	}
	u.t.Logf("%s: files %s, commands %s", name, read.Sub(begin).Round(time.Second), time.Since(read).Round(time.Second))
}

const filesOfAllSorts = `mkdir -p '%[1]s/deep/er'; cd '%[1]s'
	: >empty; echo x >byte; head -c 60000 /dev/urandom >inline; head -c 9000000 /dev/urandom >blocks
	{ head -c 20M /dev/zero; echo middle; head -c 13M /dev/zero; } >zeros
	cp blocks copy # shares its spans since protocol 12
	ln -s deep/er link; ln -s /nowhere broken; echo x >deep/er/$(printf 'n%%.0s' $(seq 255)); echo x >'ä " new
line'
	setfattr -n user.note -v hello byte; chmod 640 byte; chown 12:34 byte; touch -d '2001-02-03 04:05:06.789' inline
	echo old >replaced; echo new >other; mv other replaced; echo removed >removed; rm removed`

// manifest lists a directory's contents: names, kinds, attributes and checksums.
func manifest(t *testing.T, dir string) string {
	t.Helper()
	return scenario.Sh(t, `set -o pipefail; cd '%s'
		find . -printf '%%y %%m %%U %%G %%s %%T@ %%p %%l\n' | sort; getfattr -Rhd . | sort
		find . -type f -print0 | sort -z | xargs -0 cksum`, dir)
}

// commands uses the eggs command in the folder %[1]s, which finds the cluster by its variables.
const commands = `export EGGS_CLUSTER=%[2]s EGGS_KEY_FILE=%[3]s; eggs=%[1]s/eggs; cd %[4]s
	head -c 3000000 /dev/urandom >in
	$eggs mkdir /commands /commands/sub; $eggs put in /commands/a; $eggs mv /commands/a /commands/sub/b
	$eggs ln -s sub/b /commands/link; $eggs get /commands/sub/b out; cmp in out; $eggs cat /commands/sub/b | cmp in
	$eggs rm /commands/sub/b; $eggs snapshots /commands/sub/b; $eggs undelete /commands/sub/b
	$eggs cat /commands/sub/b | cmp in
	$eggs policy set /commands snapshot=1h; $eggs policy get /commands; $eggs ls -l /commands; $eggs stat /commands/sub/b
	$eggs du /commands; $eggs explain /commands/sub/b
	$eggs status; $eggs events; $eggs node list; $eggs disk list; $eggs cluster get; $eggs transient-files
	$eggs check; $eggs gc; $eggs scrub /commands; $eggs backup all.backup; $eggs restore --check all.backup
	$eggs rm -r /commands`

// snapshots restores what was removed, and reads what was replaced, before the upgrade.
func (u *upgrade) snapshots() {
	u.t.Helper()
	folder := "/old mount, no node is new/"
	scenario.Run(u.t, u.c, "undelete", folder+"removed")
	scenario.Run(u.t, u.c, "undelete", "--as", "before", folder+"replaced")
	for name, want := range map[string]string{"removed": "removed\n", "before": "old\n", "replaced": "new\n"} {
		if got, err := os.ReadFile(filepath.Join(u.now, folder, name)); err != nil || string(got) != want {
			u.t.Errorf("%s has %q, want %q (%v)", name, got, want, err)
		}
	}
}

// fields compares the JSON output of old and new commands: no field may disappear.
func (u *upgrade) fields() {
	u.t.Helper()
	file := "/old mount, no node is new/blocks"
	lines := [][]string{
		{"status"},
		{"events"},
		{"node", "list"},
		{"disk", "list"},
		{"cluster", "get"},
		{"policy", "get", "/"},
		{"ls", "-l", "/"},
		{"stat", file},
		{"du", "/"},
		{"explain", file},
		{"snapshots", "/"},
		{"fsck"},
		{"key", "list"},
		{"find", changeableDir},
	}
	compareFields(u.t, u.c, u.oldBin, lines...)
}

// compareFields runs each command line with the eggs in oldBin and with the new one, which must print all of the old
// one's JSON fields. The old one runs before and after the new one, and a field counts if it prints it both times: the
// cluster is under load, so a list such as the status's problems can have an element for a moment only.
func compareFields(t *testing.T, c *cluster.Cluster, oldBin string, lines ...[]string) {
	t.Helper()
	for _, args := range lines {
		var seen [3]map[string]bool
		for i, bin := range []string{oldBin, scenario.Binaries(), oldBin} {
			out, err := c.EggsOf(t.Context(), bin, append([]string{"-o", "json"}, args...)...)
			require.NoError(t, err)
			var answer any
			require.NoError(t, json.Unmarshal(out, &answer))
			seen[i] = map[string]bool{}
			addFields(seen[i], "", answer)
		}
		for field := range seen[0] {
			if seen[2][field] && !seen[1][field] {
				t.Errorf("eggs -o json %s has no %s any more", strings.Join(args, " "), field)
			}
		}
	}
}

// addFields adds the path of every field in a JSON value.
func addFields(all map[string]bool, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, v := range value {
			all[path+"."+name] = true
			addFields(all, path+"."+name, v)
		}
	case []any:
		for _, v := range value {
			addFields(all, path, v)
		}
	}
}
