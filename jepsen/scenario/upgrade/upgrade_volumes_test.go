//go:build upgrade

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// volumesDuringUpgrade checks that a volume can be made only after the last node is upgraded. The release's programs
// then work in it with the cluster key, also a mount that has run since before the upgrade, and refuse a confined key.
// A new mount with that key must see all that they write, which it does only if the nodes have recorded its volume.
func volumesDuringUpgrade(t *testing.T, r release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	old, key, confined := scenario.Mount(t, c), filepath.Join(t.TempDir(), "ann.key"), ""
	script := func(t *testing.T, text string) {
		t.Helper()
		scenario.Sh(t,
			"export EGGS_SETTINGS=/dev/null EGGS_CLUSTER=%s EGGS_KEY_FILE=%s; oldbin=%s neweggs=%s/eggs key=%s\n"+
				"oldeggs=$oldbin/eggs old=%s confined=%s; cd %s\n%s\n%s", strings.Join(c.Addrs(), ","), c.Key(), r.bin,
			scenario.Binaries(), key, old, confined, t.TempDir(), linkAssertions, text)
	}
	for _, n := range c.Nodes() {
		script(t, volumeIsRefused)
		upgradeNode(t, c, n)
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	wait.NoError(t, "all nodes have learnt the protocol", func() error {
		_, err := c.EggsOf(t.Context(), scenario.Binaries(), "volume", "make", "/ann", "snapshot=1h", "stored=1GiB")
		return err
	})
	script(t, `$neweggs key make --role client --volume /ann ann -o $key`)
	m, err := c.MountOf(scenario.Binaries(), "--key-file", key, "--dir-timeout", "0s")
	require.NoError(t, err)
	confined = m.Dir

	t.Run("write", func(t *testing.T) {
		scenario.Sh(t, filesOfAllSorts, old+"/ann/old")
		scenario.Sh(t, filesOfAllSorts, confined+"/new")
		for _, dir := range []string{"/old", "/new"} {
			if got, want := manifest(t, confined+dir), manifest(t, old+"/ann"+dir); got != want {
				t.Errorf("in %s the confined key sees\n%s\nand the old mount\n%s", dir, got, want)
			}
		}
		script(t, useVolume)
	})
	t.Run("move", func(t *testing.T) { script(t, moveBetweenVolumes) })
	t.Run("collect", func(t *testing.T) { script(t, collectInVolume) })
	t.Run("confined key", func(t *testing.T) {
		script(t, fmt.Sprintf(keyIsRefused, "eggs --key-file $key ls /"))
		script(t, "mkdir mnt\n"+fmt.Sprintf(keyIsRefused, "eggsfuse --foreground --key-file $key $EGGS_CLUSTER mnt"))
		if _, err := os.Stat(filepath.Join(r.bin, "eggss3")); err == nil {
			script(t, fmt.Sprintf(keyIsRefused, "eggss3 --config /dev/null --key-file $key bucket list"))
		}
	})
	script(t, `$neweggs fsck; $oldeggs fsck`)
}

const volumeIsRefused = `refused "$neweggs volume make /ann"; grep 'upgrade all nodes first' error; test ! -e $old/ann`

const useVolume = `head -c 3000000 /dev/urandom >in
	$oldeggs mkdir /ann/a /ann/b; $oldeggs put in /ann/a/file; $oldeggs mv /ann/a/file /ann/b/file
	$oldeggs ln -s file /ann/b/link; cmp in $confined/b/link
	$oldeggs rm /ann/b/file; $oldeggs undelete /ann/b/file; cmp in $confined/b/file
	cp in $confined/a/back; $oldeggs cat /ann/a/back | cmp in
	$oldeggs policy set /ann snapshot=2h; $neweggs volume list -o json | grep '"max_stored_bytes": *1073741824'`

// moveBetweenVolumes relies on mv(1), which copies only after EXDEV.
const moveBetweenVolumes = `mkdir $old/outside $old/outside/dir; echo one >$old/outside/dir/file; echo two >$old/ann/file
	refused "$oldeggs mv /outside/dir /ann/dir"; refused "$oldeggs mv /ann/file /outside/file"
	mv $old/outside/dir $old/ann/dir; holds $confined/dir/file one
	mv $old/ann/file $old/outside/file; holds $old/outside/file two; test ! -e $confined/file`

// collectInVolume has an old collector, which does not stop at a volume's root when it inherits policies.
const collectInVolume = `$neweggs policy set / snapshot=0
	mkdir $old/ann/gc; head -c 3000000 /dev/urandom >in; cp in $old/ann/gc/file; rm $old/ann/gc/file
	$oldeggs gc; $neweggs --key-file $key undelete /gc/file; cmp in $confined/gc/file
	$neweggs policy set /ann snapshot=0; rm $confined/gc/file
	for try in $(seq 100); do $oldeggs gc; $neweggs snapshots -o json /ann/gc | grep -q /file || break; done
	refused "$neweggs undelete /ann/gc/file"`

// keyIsRefused needs a command line of the release. The timeout, which has the exit code 124, ends a mount.
const keyIsRefused = `code=0; timeout 60 $oldbin/%s 2>error || code=$?; cat error
	test $code != 0; test $code != 124; grep -F "corrupt: line 2" error`
