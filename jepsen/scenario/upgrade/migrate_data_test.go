//go:build upgrade

package upgrade

import (
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// oldFeatures are scripts that run in the root of a mount: store with the release's programs, and check with the new
// ones after the migration. $local is a directory outside the cluster.
var oldFeatures = []struct {
	from, before int // protocols of the releases that have it; 0 is no limit
	store, check string
}{
	{
		store: `eggs mkdir /limited; eggs policy set /limited quota=1MiB snapshot=9d
			head -c 5000 /dev/zero >limited/file`,
		check: `eggs undelete /tree/removed; holds tree/removed removed
			eggs undelete --as before /tree/replaced; holds tree/before old; holds tree/replaced new
			eggs policy get /limited | grep 216h
			head -c 2M /dev/zero >$local/large; refused "eggs put $local/large /limited/large"; grep -i quota $error`,
	},
	{
		from: wire.ChangeableVersion,
		store: `eggs mkdir /changeable; eggs policy set /changeable files=changeable; cd changeable
			head -c 1M /dev/urandom >$local/table; cp $local/table table
			for f in table $local/table; do echo patch | dd of=$f bs=1000 seek=500 conv=notrunc; done
			echo first >log; echo second >>log; cp log removed; echo third >>removed; rm removed`,
		check: `cd changeable; cmp table $local/table; echo third >>log; holds log first second third
			eggs undelete /changeable/removed; holds removed first second third`,
	},
	{
		from: wire.KeyRolesVersion,
		store: `eggs key make --role reader reader -o $local/reader; eggs key make --role client client -o $local/client
			eggs key make --role client revoked -o $local/revoked; eggs key revoke revoked`,
		check: `denied() { refused "eggs --key-file $local/$*"; grep -i 'permission\|revoked' $error; }
			eggs --key-file $local/reader ls /; eggs --key-file $local/client mkdir /allowed
			denied reader mkdir /refused; denied client cluster set replicas=3; denied revoked ls /`,
	},
	{
		from: wire.ChangeableVersion, // of the first release with a gateway
		store: `eggss3 user add guest --secret-file <(echo guest-secret-0123456789)
			s3 objects -X PUT; s3 'objects?versioning=' -X PUT \
				-d '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
			s3 objects/key -X PUT -d first -D $local/headers; s3 objects/key -X PUT -d second -H 'x-amz-meta-note: hello'
			s3 guests -X PUT -u guest:guest-secret-0123456789`,
		check: `equal $(s3 objects/key -D $local/now) second; grep -i 'x-amz-meta-note: hello' $local/now
			version=$(tr -d '\r' <$local/headers | sed -n 's/^x-amz-version-id: //Ip')
			equal $(s3 "objects/key?versionId=$version") first
			guest='-u guest:guest-secret-0123456789'; s3 guests/key -X PUT -d mine $guest; holds guests/key mine
			refused "s3 objects/key $guest"; grep 403 $error`,
	},
	{ // link(2) made copies
		from: wire.SharingVersion, before: wire.LinksVersion,
		store: `mkdir copies; cd copies; head -c 1M /dev/urandom >file; ln -s file symlink; mkfifo fifo
			for f in *; do ln -P $f $f.2; done`,
		check: `cd copies; names 1 *; cmp file file.2; equal $(readlink symlink.2) file; test -p fifo.2
			rm file; equal $(wc -c <file.2) 1048576`,
	},
	{
		from:  wire.BudgetVersion,
		store: `eggs mkdir /budget; eggs policy set /budget history=3GiB`,
		check: `eggs policy get /budget | grep 'of 3.0 GiB in old versions'`,
	},
}

// newFeatures uses what the first release lacks, also on a file that was stored before the migration.
const newFeatures = `eggs volume make /volume files=changeable; echo first >$local/file; eggs put $local/file /volume/file
	eggs snapshot make /volume one; eggs rm /volume/file; equal $(eggs cat --at one /volume/file) first
	ln tree/blocks link; names 2 link tree/blocks; cmp link tree/copy`

// oldData is what a release has stored.
type oldData struct {
	t       *testing.T
	r       release
	c       *cluster.Cluster
	local   string
	gateway cluster.Gateway // empty if the release has none

	tree       string          // the manifest of /tree
	volume     *featureUpgrade // nil if the release has no volumes
	volumeTree string
}

// storeOldData uses the release's features, and then kills its mounts and its gateway.
func storeOldData(t *testing.T, r release, c *cluster.Cluster) *oldData {
	d := &oldData{t: t, r: r, c: c, local: t.TempDir()}
	m, err := c.Mount()
	require.NoError(t, err)
	defer m.Kill()
	if r.protocol >= wire.ChangeableVersion {
		d.gateway, err = c.StartGateway(t.Context())
		require.NoError(t, err)
		defer c.KillGateway()
	}
	scenario.Sh(t, filesOfAllSorts, m.Dir+"/tree")
	d.tree = manifest(t, m.Dir+"/tree")
	for _, f := range oldFeatures {
		if d.has(f.from, f.before) {
			d.sh(r.bin, m.Dir, f.store)
		}
	}
	if r.protocol >= wire.MirrorsVersion {
		var inVolume *cluster.Mount
		d.volume, inVolume = storeVolume(t, r, c, m.Dir)
		d.volumeTree = d.volume.manifest(inVolume.Dir)
		inVolume.Kill()
		d.volume.stopMirror()
		d.volume.replica.Node(0).Kill()
	}
	return d
}

func (d *oldData) has(from, before int) bool {
	return d.r.protocol >= from && (before == 0 || d.r.protocol < before)
}

func (d *oldData) sh(bin, mount, script string) {
	d.t.Helper()
	scenario.Sh(d.t, "export EGGS_CLUSTER=%s EGGS_KEY_FILE=%s PATH=%s:$PATH; local=%s error=%[4]s/error; cd %s\n"+
		`eggss3() { command eggss3 --config /dev/null --cluster $EGGS_CLUSTER --key-file $EGGS_KEY_FILE "$@"; }`+
		"\n%s\n%s\n%s", strings.Join(d.c.Addrs(), ","), d.c.Key(), bin, d.local, mount,
		s3Function(d.gateway), assertions, script)
}

// checkTree compares names, attributes and contents. It changes nothing.
func (d *oldData) checkTree(mount string) {
	d.t.Helper()
	if got := manifest(d.t, mount+"/tree"); got != d.tree {
		d.t.Fatalf("/tree has\n%s\nand had\n%s", got, d.tree)
	}
}

// check reads and changes all that the release has stored, and uses newer features.
func (d *oldData) check(mount string) {
	t := d.t
	t.Helper()
	if d.gateway.URL != "" {
		var err error
		d.gateway.URL, err = d.c.ServeS3(t.Context())
		require.NoError(t, err)
		defer d.c.KillGateway()
	}
	counted := regexp.MustCompile(`"bytes": *5000\b`)
	scenario.WaitEggs(t, d.c, "/limited counts its file", counted.MatchString, "du", "-o", "json", "/limited")
	for _, f := range oldFeatures {
		if d.has(f.from, f.before) {
			d.sh(scenario.Binaries(), mount, f.check)
		}
	}
	d.sh(scenario.Binaries(), mount, newFeatures)
	if d.volume != nil {
		d.checkVolume(mount)
	}
}

// checkVolume also migrates the replica, a cluster of one node, and has the new mirror continue.
func (d *oldData) checkVolume(mount string) {
	u := d.volume
	u.r.bin = scenario.Binaries() // no program of the release works any more
	u.old, u.now = u.mountVolume(u.r.bin).Dir, u.mountVolume(u.r.bin).Dir
	u.expectTree(u.now, d.volumeTree)
	u.checkLastLink(mount)

	u.replica.SetBin(u.r.bin)
	u.replica.Node(0).Env = []string{migrate}
	scenario.StartNode(d.t, u.replica.Node(0))
	u.startMirror(u.r.bin)
	u.step("the volume and its replica are migrated")
	u.stopMirror()
	u.restoreAndPromote()
	expectClean(d.t, u.replica)
}
