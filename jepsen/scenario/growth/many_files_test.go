package growth

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// costClass says what the keys that a command reads are proportional to.
type costClass int

const (
	constant  costClass = iota // its arguments, and the size of the cluster
	byChanges                  // the changed, deleted or damaged files
	byFiles                    // all files below a path, on a disk, or of the cluster
	noKeys                     // it reads no shard, and needs more than a cluster to run
)

// commandCosts classifies every command. Those of the first two classes run in this order. $G is a generated directory.
var commandCosts = []struct {
	class costClass
	lines string
}{
	{constant, `status; node ok-to-stop $NODE; node list; disk list; df /v; du -s /v; ls -l $G; stat $G/file00000001;
		cat $G/file00000000; explain /v/real/0/0; get /v/real/0/0 $T/got; put $T/got /other/f; mkdir /other/d;
		cp /other/f /other/g; ln /other/f /other/link; mv /other/g /other/d; chmod 600 /other/f; chown 1:1 /other/f;
		rm /other/d/g; snapshots /other/d/g; undelete /other/d/g; clients; events; locks; cluster get; key list;
		cluster set retire-after=2h --yes; key make k --role reader -o $T/k; key revoke k; key new $T/new;
		policy get /v; volume list; volume make /empty; volume remove /empty --yes; mirror list; version;
		disk no-write $DISK; disk no-write --undo $DISK; snapshot make /v last; snapshot hold /v last;
		snapshot schedule /other weekly=1; snapshot list`},
	{byChanges, `mirror run /replica --once --source-key-file $T/v.key; store copy /v $STORE; store status $T/store;
		snapshot diff /v s0 last; snapshot list --size /v; snapshot list --size --lost --key-file $T/v.key;
		snapshot remove --dry-run /v s1 s2; snapshot remove /v s1 --yes; transient-files; gc; migrate;
		snapshot restore /real/9/9 s0 --key-file $T/v.key; snapshot restore /real/1 s0 --key-file $T/v.key;
		volume separate /v; mirror promote /replica; mirror follow /spare $NODE/`},
	{byFiles, `find; du --retained; du --by; du --unread; ls -R; chmod -R; chown -R; cp -r; get -r; put -r; rm -r;
		undelete -r; gc DIR; gc --now; snapshot restore DIR; node ok-to-stop -o json; rewrite; scrub; warm; check; fsck;
		backup; restore; mirror verify; store verify; store restore; disk drain; disk retire; node drain; node remove;
		policy set`},
	{noKeys, `bench; dev; doctor; sync; top; evict; disk add; key rotate`},
}

func linesOf(lines string) (all []string) {
	for line := range strings.SplitSeq(lines, ";") {
		all = append(all, strings.TrimSpace(line))
	}
	return all
}

func TestCommandsHaveCostClasses(t *testing.T) {
	reference, err := os.ReadFile("../../../docs/reference.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(reference), "\n## eggs\n")
	section, _, _ = strings.Cut(section, "\n## ")
	commands := regexp.MustCompile("(?m)^\\| `([a-z][a-z-]*(?: [a-z][a-z-]*)?)").FindAllStringSubmatch(section, -1)
	if len(commands) < 50 {
		t.Fatalf("the reference has only %d commands", len(commands))
	}
	var classified []string
	for _, c := range commandCosts {
		classified = append(classified, linesOf(c.lines)...)
	}
	for _, c := range commands {
		if !slices.ContainsFunc(classified, func(line string) bool { return strings.HasPrefix(line+" ", c[1]+" ") }) {
			t.Errorf("eggs %s is missing from commandCosts", c[1])
		}
	}
}

// TestCommandCosts: with ten times the files, no command of the first two classes reads twice the keys.
func TestCommandCosts(t *testing.T) { compareCosts(t, 20_000, 200_000, func(*laboratory) {}) }

// compareCosts calls more with the larger cluster, before one of its disks drains.
func compareCosts(t *testing.T, few, many int, more func(*laboratory)) {
	needs.Nodes(t)
	needs.Programs(t, "rclone")
	const walk, draining = "find /replica --name none", "status while a disk drains"
	keys := map[int]map[string]int{few: {}, many: {}}
	for _, files := range []int{few, many} {
		t.Run(fmt.Sprint(files), func(t *testing.T) {
			l := newLaboratory(t, files, 0)
			l.change()
			for _, c := range commandCosts {
				for _, line := range linesOf(c.lines) {
					if c.class <= byChanges {
						keys[files][line] = l.measure(line)
					}
				}
			}
			if keys[files][walk] = l.measure(walk); files == many {
				more(l)
			}
			l.run("disk drain --no-wait $DISK")
			scenario.WaitOutput(t, l.Cluster, "still has about", "status")
			keys[files][draining] = l.measure("status")
		})
	}
	const slack = 100 // keys, for deeper paths and retries
	for line, n := range keys[many] {
		if grows := n >= 2*keys[few][line]+slack; grows != (line == walk) {
			t.Errorf("eggs %s reads %d keys among %d files, and %d among %d", line, keys[few][line], few, n, many)
		}
	}
}
