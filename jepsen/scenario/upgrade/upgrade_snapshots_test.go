//go:build upgrade

package upgrade

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// snapshotUpgrade is a cluster whose default programs are those of a release, and a mount of that release.
type snapshotUpgrade struct {
	c   *cluster.Cluster
	r   release
	old string
}

// snapshotsDuringUpgrade checks that a named snapshot can be created only after the last node is upgraded, and has what
// the release wrote before the upgrade. The release's mount and commands then change and delete all of that. Its
// collector destroys nothing of the snapshot, and does not count it as freed. After the removal nothing is left.
// Finally the release's programs write at the source of a mirror, and are refused at its replica.
func snapshotsDuringUpgrade(t *testing.T, r release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	u := &snapshotUpgrade{c, r, scenario.Mount(t, c)}
	for _, dir := range []string{"by-mount", "by-command"} {
		scenario.Sh(t, filesOfAllSorts, u.old+"/data/"+dir)
	}
	if r.protocol >= changeableProtocol {
		u.sh(t, writeChangeable)
	}
	for _, n := range c.Nodes() {
		u.sh(t, `refused "$neweggs snapshot make /data early"; cat error; grep 'upgrade all nodes first' error`)
		upgradeNode(t, c, n)
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	want := manifest(t, u.old+"/data")
	wait.NoError(t, "all nodes have learnt the protocol", func() error {
		_, err := c.EggsOf(t.Context(), scenario.Binaries(), "snapshot", "make", "/data", "before")
		return err
	})
	u.checkSnapshot(t, "at first", want)

	if r.protocol >= changeableProtocol {
		u.sh(t, changeInPlace)
	}
	u.sh(t, changeEverything)
	u.checkSnapshot(t, "after the changes", want)
	u.sh(t, deleteEverything)
	u.collect(t)
	u.checkSnapshot(t, "after the release's collector", want)

	// Once the new collector has freed all that it may, the release's must find nothing.
	wait.NoError(t, "the new collector succeeds", func() error {
		_, err := c.EggsOf(t.Context(), scenario.Binaries(), "gc")
		return err
	})
	if freed := u.collect(t); freed != (collected{}) {
		t.Errorf("the release's collector claims to have freed %+v", freed)
	}
	u.sh(t, `$oldeggs fsck; $oldeggs check; $oldeggs backup all.backup
		$neweggs restore --check all.backup; $neweggs fsck`)
	u.checkSnapshot(t, "in the end", want)

	u.sh(t, `$neweggs snapshot remove /data before; $oldeggs rm -r /data`)
	wait.NoError(t, "the release's collector has freed what the snapshot retained", func() error {
		time.Sleep(time.Second)
		if r.protocol >= changeableProtocol { // otherwise the versions of changeable files stay for ten minutes
			scenario.Run(t, c, "gc", "--now", "--yes", "/")
		}
		scenario.Run(t, c, "gc")
		return c.CheckEmpty(t.Context())
	})
	scenario.NothingIsLeft(t, c, u.old)
	u.sh(t, useMirror)
}

// sh runs a script with the functions of linkAssertions.
func (u *snapshotUpgrade) sh(t *testing.T, script string) {
	t.Helper()
	scenario.Sh(t, "export EGGS_CLUSTER=%s EGGS_KEY_FILE=%s; oldeggs=%s/eggs neweggs=%s/eggs old=%s; cd %s\n%s\n%s",
		strings.Join(u.c.Addrs(), ","), u.c.Key(), u.r.bin, scenario.Binaries(), u.old, t.TempDir(),
		linkAssertions, script)
}

// checkSnapshot reads the snapshot through a new mount, which has nothing in its caches.
func (u *snapshotUpgrade) checkSnapshot(t *testing.T, when, want string) {
	t.Helper()
	m, err := u.c.MountOf(scenario.Binaries())
	require.NoError(t, err)
	defer m.Close()
	if got := manifest(t, m.Dir+"/data/.snapshot/before"); got != want {
		t.Fatalf("%s the snapshot has\n%s\nand the release wrote\n%s", when, got, want)
	}
}

// collected is a part of the JSON output of eggs gc.
type collected struct{ Versions, Directories, Files, Blocks int }

// collect runs each form of the release's eggs gc, which must succeed, and sums their reports.
func (u *snapshotUpgrade) collect(t *testing.T) (sum collected) {
	t.Helper()
	forms := [][]string{{"/data"}, {}}
	if u.r.protocol >= changeableProtocol { // 0.0 has no --now
		forms = append([][]string{{"--now", "--yes", "/data"}, {"--now", "--yes", "/"}}, forms...)
	}
	for _, form := range forms {
		var r collected
		out := scenario.Run(t, u.c, append([]string{"-o", "json", "gc"}, form...)...)
		require.NoError(t, json.Unmarshal([]byte(out), &r))
		t.Logf("eggs gc %s: %+v", strings.Join(form, " "), r)
		sum.Versions += r.Versions
		sum.Directories += r.Directories
		sum.Files += r.Files
		sum.Blocks += r.Blocks
	}
	return sum
}

const writeChangeable = `mkdir $old/data/logs; $oldeggs policy set /data/logs files=changeable; cd $old/data/logs
	head -c 3000000 /dev/urandom >large; echo one >small; echo two >>small; echo more >>large`

const changeInPlace = `cd $old/data/logs; echo three >>small
	printf patch | dd of=large bs=1 seek=1000000 conv=notrunc; truncate -s 2000000 large`

// changeEverything moves names into directories of other shards, whose edges then own the files.
const changeEverything = `head -c 2000000 /dev/urandom >in; $oldeggs mkdir /outside
	$oldeggs put in /data/by-command/new; $oldeggs mv /data/by-command/new /data/by-command/inline
	$oldeggs mv /data/by-command/blocks /outside/blocks; $oldeggs mv /data/by-command/deep /outside/deep
	$oldeggs rm /data/by-command/copy; $oldeggs undelete /data/by-command/copy
	$oldeggs undelete /data/by-command/removed
	cd $old/data/by-mount; head -c 2000000 /dev/urandom >blocks; echo other >replaced; mv link renamed
	chmod 600 byte inline; chmod 700 . deep ..; chown 56:78 byte; setfattr -x user.note byte; touch zeros deep/er
	mv copy deep/er; mv zeros deep/er $old/outside; mv $old/outside/zeros back`

const deleteEverything = `for dir in / /data; do $oldeggs policy set $dir snapshot=0; done
	$oldeggs rm -r /data/by-command; rm -r $old/outside $old/data/*`

// useMirror has its source and its replica in the same cluster.
const useMirror = `$neweggs volume make /source; $neweggs volume make /replica; echo one >$old/source/file
	$neweggs key make --role client --volume /source mirror -o source.key
	$neweggs mirror follow /replica $EGGS_CLUSTER/
	round() { $neweggs mirror run /replica --source-key-file source.key --once; }; round
	echo two >$old/source/file; echo three >in; $oldeggs put in /source/put; round
	holds $old/replica/file two; equal "$($oldeggs cat /replica/put)" three
	for change in 'cp in new' 'cp in file' 'mkdir dir' 'chmod 600 file' 'mv file moved' 'rm file'; do
		refused "cd $old/replica; ${change/ in / $PWD/in }"; grep 'Read-only file system' error
	done
	for change in 'put in /replica/new' 'mkdir /replica/dir' 'rm /replica/file'; do
		refused "$oldeggs $change"; grep -i 'read.only' error
	done
	holds $old/replica/file two; equal "$(ls $old/replica | xargs)" 'file put'`
