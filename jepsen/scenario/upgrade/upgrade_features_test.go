//go:build upgrade

package upgrade

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/procs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// featureUpgrade is a cluster with the volume /ann, and a second cluster with its replica /copy. The default programs
// of both are the release's.
type featureUpgrade struct {
	t               *testing.T
	r               release
	source, replica *cluster.Cluster
	key             string // the file of a key that is confined to the volume
	old, now        string // mounts with that key, of the release and of this checkout
	mirror          *procs.Process
	mirrorLog       string
	snapshots       []string // the manifest of the volume at each snapshot; the first is named step0
}

// featuresDuringUpgrade has a release store hard links, ACLs and named snapshots in a volume, and run a mirror of it.
// The nodes of the source are then upgraded one by one, followed by the replica and the mirror's process. At each step,
// old and new programs read and change what the release has stored, and the mirror delivers the changes.
func featuresDuringUpgrade(t *testing.T, r release) {
	source := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, source, r.protocol)
	outside, err := source.Mount()
	require.NoError(t, err)
	u, _ := storeVolume(t, r, source, outside.Dir)

	u.now = u.mountVolume(scenario.Binaries()).Dir
	for _, n := range u.source.Nodes() {
		upgradeNode(t, u.source, n)
		u.step(fmt.Sprintf("node %d is new", n.Index+1))
	}
	waitProtocol(t, u.source, int(wire.MaxVersion))
	u.checkLastLink(outside.Dir)
	u.sh("cd " + outside.Dir + useHome)
	upgradeNode(t, u.replica, u.replica.Node(0))
	waitProtocol(t, u.replica, int(wire.MaxVersion))
	u.step("the replica is new")
	u.stopMirror()
	u.startMirror(scenario.Binaries())
	u.step("the mirror is new")
	u.stopMirror()
	u.finish()
}

// storeVolume has the release fill the volume and start its mirror. outside is a mount of the source's root. It also
// returns the mount of the volume.
func storeVolume(t *testing.T, r release, source *cluster.Cluster, outside string) (*featureUpgrade, *cluster.Mount) {
	u := &featureUpgrade{
		t: t, r: r, key: filepath.Join(t.TempDir(), "ann.key"), mirrorLog: filepath.Join(t.TempDir(), "mirror.log"),
		source: source, replica: scenario.StartOf(t, r.bin, 1, "--block-services", "3", "--reserve", "1 MiB"),
	}
	waitProtocol(t, u.replica, r.protocol)
	makeVolume(t, u.source, "/ann", "files=changeable", "stored=1GiB", "snapshot=0")
	makeVolume(t, u.replica, "/copy")
	scenario.Run(t, u.source, "key", "make", "--role", "client", "--volume", "/ann", "ann", "-o", u.key)
	m := u.mountVolume(r.bin)
	u.old = m.Dir
	u.sh(storeFeatures)
	u.sh("cd " + outside + storeLastLink)
	u.makeSnapshot(r.bin)
	u.sh(`$oldeggs snapshot hold /ann step0; $oldeggs snapshot schedule /ann weekly=8; rm $old/removed`)
	scenario.Run(t, u.replica, "mirror", "follow", "/copy", strings.Join(u.source.Addrs(), ",")+"/")
	u.startMirror(r.bin)
	u.checkReplica()
	return u, m
}

// useHome has the release's mount and commands work in a home that stays in one shard.
const useHome = `; $neweggs mkdir /home; $neweggs policy set /home shards=per-subdirectory; $neweggs mkdir -p /home/a/pkgs
	echo text >home/a/pkgs/f; cp -al home/a/pkgs home/a/env; rm -r home/a/pkgs; $oldeggs policy set /home snapshot=9d
	test "$($neweggs cat /home/a/env/f)" = text; $neweggs policy get /home | grep per-subdirectory`

// storeLastLink leaves a file with one link. Before protocol 18 it counts with 0 bytes, and keeps files=write-once.
const storeLastLink = `/outside; $oldeggs policy set /outside files=write-once
	: >tmp; ln tmp last; head -c 5000 /dev/zero >tmp; rm tmp`

// checkLastLink checks that the file of storeLastLink follows its directory, also for the release's mount of the root.
func (u *featureUpgrade) checkLastLink(mount string) {
	u.t.Helper()
	counts := func(dir, bytes string) {
		has := regexp.MustCompile(`"bytes": *` + bytes + `\b`)
		scenario.WaitEggs(u.t, u.source, dir+" counts "+bytes+" bytes", has.MatchString, "du", "-o", "json", dir)
	}
	counts("/outside", "5000")
	u.sh("cd " + mount + `/outside; $oldeggs policy set /outside files=changeable; $oldeggs mkdir /moved
		ln last tmp; mv last ../moved; $oldeggs policy set /moved files=changeable
		echo x | dd of=tmp bs=1 seek=5998 conv=notrunc; rm tmp`)
	counts("/moved", "6000")
}

// makeVolume creates a volume in a new cluster, whose nodes may not all have learnt its protocol yet.
func makeVolume(t *testing.T, c *cluster.Cluster, args ...string) {
	t.Helper()
	scenario.WaitEggs(t, c, "a new volume", func(string) bool { return true },
		append([]string{"volume", "make"}, args...)...)
}

func (u *featureUpgrade) mountVolume(bin string) *cluster.Mount {
	u.t.Helper()
	m, err := u.source.MountOf(bin, "--key-file", u.key, "--allow-other", "--dir-timeout", "0s")
	require.NoError(u.t, err)
	return m
}

// sh runs a script for the source cluster, with the functions of assertions.
func (u *featureUpgrade) sh(script string) {
	u.t.Helper()
	scenario.Sh(u.t,
		"export EGGS_CLUSTER=%s EGGS_KEY_FILE=%s; oldeggs=%s/eggs neweggs=%s/eggs key=%s old=%s new=%s step=%d\n"+
			"umask 022; cd %s\n%s\n%s", strings.Join(u.source.Addrs(), ","), u.source.Key(), u.r.bin,
		scenario.Binaries(), u.key,
		u.old, u.now, len(u.snapshots), u.t.TempDir(), assertions, script)
}

// step reads the volume and all its snapshots, changes it, and waits for the mirror.
func (u *featureUpgrade) step(name string) {
	u.t.Helper()
	u.t.Log(name)
	u.sh(checkVolumeAndSnapshots)
	for _, bin := range []string{u.r.bin, scenario.Binaries()} {
		m := u.mountVolume(bin) // has nothing in its caches
		for i, want := range u.snapshots {
			u.expectTree(fmt.Sprint(m.Dir, "/.snapshot/step", i), want)
		}
		m.Close()
	}
	u.sh("by=old writer=$old reader=$new" + useStoredLinks + useStoredACLs)
	u.sh("by=new writer=$new reader=$old" + useStoredLinks + useStoredACLs)
	u.makeSnapshot([]string{u.r.bin, scenario.Binaries()}[len(u.snapshots)%2])
	u.checkReplica()
}

func (u *featureUpgrade) makeSnapshot(bin string) {
	u.t.Helper()
	u.sh(bin + "/eggs snapshot make /ann step$step")
	u.snapshots = append(u.snapshots, u.manifest(u.old))
}

// manifest lists what snapshots and mirrors preserve of a tree, including link counts and ACLs.
func (u *featureUpgrade) manifest(dir string) string {
	u.t.Helper()
	return scenario.Sh(u.t, `set -o pipefail; cd %s; find . ! -type d -printf '%%p %%y %%n %%s %%T@ %%l\n' | sort
		find . ! -type l | sort | xargs getfacl -n
		find . -type f | sort | xargs getfattr -d; find . -type f | sort | xargs cksum`, dir)
}

func (u *featureUpgrade) expectTree(dir, want string) {
	u.t.Helper()
	if got := u.manifest(dir); got != want {
		u.t.Fatalf("%s has\n%s\nwant\n%s", dir, got, want)
	}
}

func (u *featureUpgrade) startMirror(bin string) {
	u.t.Helper()
	p, err := procs.Start(procs.Command{
		Name: "the mirror", Path: filepath.Join(bin, "eggs"), Log: u.mirrorLog,
		Args: append(u.replica.ClientFlags(), "mirror", "run", "/copy", "--source-key-file", u.key, "--every", "2s"),
	})
	require.NoError(u.t, err)
	u.t.Cleanup(func() { p.Stop(wait.Limit) })
	u.mirror = p
}

func (u *featureUpgrade) stopMirror() {
	u.t.Helper()
	if !u.mirror.Stop(wait.Limit) || u.mirror.Err() != nil {
		u.t.Fatalf("the mirror did not stop cleanly: %v\n%s", u.mirror.Err(), procs.LogTail(u.mirrorLog))
	}
}

// checkReplica waits for a complete round that began after the call. The replica must then equal the source, and be
// read-only.
func (u *featureUpgrade) checkReplica() {
	t := u.t
	t.Helper()
	changed := time.Now()
	want := u.manifest(u.old)
	scenario.WaitEggs(t, u.replica, "a round of the mirror", func(out string) bool {
		if !u.mirror.Running() {
			t.Fatalf("the mirror has exited: %v\n%s", u.mirror.Err(), procs.LogTail(u.mirrorLog))
		}
		var mirrors []struct{ Synced time.Time }
		require.NoError(t, json.Unmarshal([]byte(out), &mirrors))
		return len(mirrors) == 1 && mirrors[0].Synced.After(changed)
	}, "mirror", "list", "-o", "json")
	m, err := u.replica.Mount("--cross-volumes")
	require.NoError(t, err)
	defer m.Close()
	u.expectTree(m.Dir+"/copy", want)
	u.sh(`refused "mkdir ` + m.Dir + `/copy/dir"; grep 'Read-only file system' error`)
}

// finish compares old and new commands, restores the release's snapshot, promotes its replica, and runs its gateway.
func (u *featureUpgrade) finish() {
	t := u.t
	t.Helper()
	compareFields(t, u.source, u.r.bin, []string{"volume", "list"}, []string{"snapshot", "list"},
		[]string{"stat", "/ann/a/log"}, []string{"version"})
	compareFields(t, u.replica, u.r.bin, []string{"mirror", "list"},
		[]string{"mirror", "verify", "/copy", "--source-key-file", u.key})

	u.restoreAndPromote()
	u.checkGateway()
	for _, c := range []*cluster.Cluster{u.source, u.replica} {
		for _, bin := range []string{u.r.bin, scenario.Binaries()} {
			_, err := c.EggsOf(t.Context(), bin, "fsck")
			require.NoError(t, err)
		}
	}
}

func (u *featureUpgrade) restoreAndPromote() {
	t := u.t
	t.Helper()
	// Only the snapshot retains the file "removed", so a collector that ignored it would make the restore fail.
	u.sh(`$oldeggs gc; $neweggs gc; $neweggs snapshot restore /ann step0`)
	u.expectTree(u.mountVolume(u.r.bin).Dir, u.snapshots[0])
	u.sh(`$neweggs snapshot hold --undo /ann step0; $neweggs snapshot remove /ann step0`)

	_, err := u.replica.EggsOf(t.Context(), scenario.Binaries(), "mirror", "promote", "/copy")
	require.NoError(t, err)
	promoted, err := u.replica.MountOf(scenario.Binaries(), "--cross-volumes")
	require.NoError(t, err)
	u.expectTree(promoted.Dir+"/copy", u.snapshots[len(u.snapshots)-1])
	u.sh("cd " + promoted.Dir + `/copy; echo promoted >a/log; holds b/log promoted`)
}

// checkGateway reads links through the release's gateway, before and after a change through another name, and deletes
// one.
func (u *featureUpgrade) checkGateway() {
	u.t.Helper()
	g, err := u.source.StartGateway(u.t.Context())
	require.NoError(u.t, err)
	whole, err := u.source.MountOf(scenario.Binaries())
	require.NoError(u.t, err)
	u.sh(s3Function(g) + "bucket=" + whole.Dir + `/bucket
		$neweggs mkdir /bucket; $neweggs policy set /bucket files=changeable; mkdir $bucket/a
		echo first >$bucket/a/small; head -c 3000000 /dev/urandom >$bucket/a/large; cp -al $bucket/a $bucket/b
		s3 'bucket?list-type=2' >list; grep '<Key>b/large</Key>' list; equal $(grep -o '<Size>3000000<' list | wc -l) 2
		for d in a b; do s3 bucket/$d/large | cmp - $bucket/a/large; equal $(s3 bucket/$d/small) first; done
		echo second >>$bucket/a/small; s3 bucket/b/small >small; holds small first second
		s3 bucket/b/small -X DELETE; test ! -e $bucket/b/small; $neweggs gc; names 1 $bucket/a/small`)
}

// s3Function defines the shell function s3, which sends a signed request. It takes a path and curl's arguments.
func s3Function(g cluster.Gateway) string {
	return fmt.Sprintf(`s3() { curl -sS --fail-with-body --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u '%s:%s' \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "%s/$1" "${@:2}"; }; `, g.Access, g.Secret, g.URL)
}

const assertions = `set -E -o pipefail; trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"' ERR
	equal() { [ "$1" = "$2" ] || { echo "FAILED in line ${BASH_LINENO[-1]}: got '$1', want '$2'"; exit 1; }; }
	holds() { equal "$1: $(xargs <"$1")" "$1: $(echo "${@:2}")"; }
	names() { local n=$1 f; shift; for f; do equal "$f: $(stat -c %h "$f")" "$f: $n"; done; }
	refused() { if (eval "$1") 2>"${error:-error}"; then equal "$1 succeeds" "an error"; fi; }`

// storeFeatures gives user 1001 access by ACLs, and user 1002 none.
const storeFeatures = `$oldeggs mkdir /outside; cd $old; mkdir a b team
	echo first >a/log; head -c 1000000 /dev/urandom >a/large; ln -s log a/symlink; mkfifo a/fifo
	setfattr -n user.note -v hello a/log; ln -P a/log a/symlink a/fifo b; $oldeggs ln /ann/a/large /ann/b/large
	setfacl -m u:1001:r,o::- a/log; setfacl -m u:1001:rwx,d:u:1001:rw,d:o::- team
	head -c 1000000 /dev/urandom >removed`

const checkVolumeAndSnapshots = `for eggs in $oldeggs $neweggs; do
		$eggs volume list -o json | grep '"max_stored_bytes": *1073741824'
		equal "$($eggs --key-file $key ls / | tr -d / | xargs)" 'a b team'
		refused "$eggs mv /ann/a/large /outside/large"; grep volume error
		refused "$eggs snapshot remove /ann step0"; grep held error
		$eggs snapshot list -o json /ann | grep '"keep": *8'
		equal "$($eggs cat --at step0 /ann/b/log)" first
	done`

// useStoredLinks changes the files through the mount $writer, and reads their other names through $reader.
const useStoredLinks = `
	names 2 $reader/[ab]/*; for f in log large fifo; do test $reader/a/$f -ef $reader/b/$f; done
	before=$(cat $reader/b/log); echo $by$step >>$writer/a/log; holds $reader/b/log $before $by$step
	cp $reader/a/large large
	for f in large $writer/b/large; do echo $by | dd of=$f bs=1000 seek=$step conv=notrunc; done
	cmp large $reader/a/large
	ln $writer/a/large $writer/third; names 3 $reader/b/large; rm $reader/third; names 2 $writer/b/large`

// useStoredACLs uses relative paths, since other users cannot search the directories above a mount.
const useStoredACLs = `
	as() { (cd $2; setpriv --reuid $1 --regid $1 --clear-groups sh -c "$3"); }
	denied() { refused "as $1 $2 '$3'"; grep 'Permission denied' error; }
	as 1001 $reader 'cat b/log'; denied 1001 $reader 'echo x >>b/log'; denied 1002 $reader 'cat b/log'
	file=team/$by$step; echo root >$writer/$file
	as 1001 $reader "echo user >>$file"; holds $writer/$file root user; denied 1002 $reader "cat $file"`
