//go:build upgrade

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// linkUpgrade is a cluster with a mount of a release and one of this checkout. Its default programs are the release's.
type linkUpgrade struct {
	c        *cluster.Cluster
	r        release
	old, now *cluster.Mount
}

// linksDuringUpgrade checks that the copies which a release has stored as links stay readable, and that link(2) works
// once the last node is upgraded. Then the release's programs use links that new programs have made: they read them
// correctly, corrupt neither content nor counts, and are refused writes as early as their code allows.
func linksDuringUpgrade(t *testing.T, r release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	u := &linkUpgrade{c: c, r: r}
	var err error
	u.old, err = c.Mount()
	require.NoError(t, err)
	u.now, err = c.MountOf(scenario.Binaries())
	require.NoError(t, err)

	hasCopies := r.protocol >= wire.SharingVersion
	if hasCopies {
		u.sh(t, "stored", storeCopies)
	}
	u.upgradeNodes(t)
	if hasCopies {
		t.Run("stored copies", func(t *testing.T) { u.sh(t, "stored", checkStoredCopies) })
	}
	t.Run("status", u.checkStatus)
	for _, policy := range []string{"write-once", "changeable"} {
		for _, step := range u.steps(policy) {
			t.Run(policy+" "+step.name, func(t *testing.T) {
				dir := policy + "-" + step.name
				u.sh(t, dir, "policy="+policy+makeLinks)
				u.sh(t, dir, step.script)
			})
		}
	}
	if _, err := os.Stat(filepath.Join(r.bin, "eggss3")); err == nil {
		t.Run("S3", u.checkGateway)
	}

	u.sh(t, "", `$neweggs fsck; rm -rf $old/*; $neweggs gc; $neweggs gc --now --yes /`)
	wait.NoError(t, "all links are collected", func() error {
		if notes := u.notes(t); notes != "" {
			u.sh(t, "", `$neweggs gc`)
			return errors.New(notes)
		}
		return nil
	})
	u.sh(t, "", `$neweggs fsck`)
}

// upgradeNodes upgrades one node after the other. link(2) on the new mount fails with EPERM until all are new.
func (u *linkUpgrade) upgradeNodes(t *testing.T) {
	source := u.now.Dir + "/source"
	require.NoError(t, os.WriteFile(source, []byte("x"), 0o644))
	for i, n := range u.c.Nodes() {
		if err := os.Link(source, u.now.Dir+"/link"); !errors.Is(err, syscall.EPERM) {
			t.Fatalf("link(2) with %d new nodes: %v, want EPERM", i, err)
		}
		upgradeNode(t, u.c, n)
	}
	waitProtocol(t, u.c, int(wire.MaxVersion))
	if notes := u.notes(t); notes != "" {
		t.Errorf("the status of a cluster without links says: %s", notes)
	}
	wait.NoError(t, "the mount has learnt the protocol", func() error { return os.Link(source, u.now.Dir+"/link") })
}

// notes returns what the new eggs status says about hard links.
func (u *linkUpgrade) notes(t *testing.T, flags ...string) string {
	out, err := u.c.EggsOf(t.Context(), scenario.Binaries(), append([]string{"status", "-o", "json"}, flags...)...)
	require.NoError(t, err)
	var st struct{ Notes []string }
	require.NoError(t, json.Unmarshal(out, &st))
	var all string
	for _, note := range st.Notes {
		if strings.Contains(note, "hard links") {
			all += note + "\n"
		}
	}
	return all
}

// checkStatus checks that the status names the old mount and not the new one, and that the cluster stays healthy.
func (u *linkUpgrade) checkStatus(t *testing.T) {
	want := "1 client is of release 0.1 or earlier: 127.0.0.1 "
	if u.r.protocol >= wire.HostNamesVersion {
		host, err := os.Hostname()
		require.NoError(t, err)
		want = fmt.Sprintf("1 mount is too old to write through them: %s on %s (pid %d);", u.old.Dir, host, u.old.PID())
	}
	wait.NoError(t, "the status names the mount", func() error { // it may be reconnecting
		if notes := u.notes(t); !strings.Contains(notes, want) {
			return fmt.Errorf("the notes are %q, want %q", notes, want)
		}
		return nil
	})
	reply, err := http.Get("http://" + u.c.Node(0).HTTP + "/")
	require.NoError(t, err)
	defer reply.Body.Close()
	page, err := io.ReadAll(reply.Body)
	require.NoError(t, err)
	status := u.sh(t, "", `$oldeggs status --exit-code; $neweggs status --exit-code`)
	withoutPath := strings.Replace(want, u.old.Dir, "one", 1) // the page needs no key
	for text, want := range map[string]string{string(page): withoutPath, status: want} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
	key := filepath.Join(t.TempDir(), "key")
	u.sh(t, "", "$neweggs key make --role reader reader -o "+key)
	if notes := u.notes(t, "--key-file", key); !strings.Contains(notes, "if it has the cluster key") {
		t.Errorf("a reader key, which may not list clients, gets the notes %q", notes)
	}
}

// checkGateway reads links through the release's gateway, before and after a change through another name, and
// deletes one.
func (u *linkUpgrade) checkGateway(t *testing.T) {
	needs.Programs(t, "/usr/bin/aws")
	g, err := u.c.StartGateway(t.Context())
	require.NoError(t, err)
	u.sh(t, "bucket", "policy=changeable"+makeLinks)
	u.sh(t, "bucket", fmt.Sprintf(`export AWS_ACCESS_KEY_ID='%s' AWS_SECRET_ACCESS_KEY='%s' AWS_DEFAULT_REGION=us-east-1
		export AWS_CONFIG_FILE=/dev/null AWS_EC2_METADATA_DISABLED=true; s3="/usr/bin/aws --endpoint-url %s s3"
		$s3 cp --recursive --exclude '*' --include '*/large' --include '*/small' s3://bucket got
		for d in a b; do cmp got/$d/large $new/a/large; holds got/$d/small first; done
		echo second >>$new/a/small; $s3 cp s3://bucket/b/small small; holds small first second
		$s3 rm s3://bucket/b/small; test ! -e $new/b/small; sweep; names 2 $new/a/small`,
		g.Access, g.Secret, g.URL))
}

// sh runs a script in an empty local directory. $dir is a directory of the cluster, and $old and $new are its paths in
// the two mounts.
func (u *linkUpgrade) sh(t *testing.T, dir, script string) string {
	t.Helper()
	return scenario.Sh(t, "export EGGS_CLUSTER=%s EGGS_KEY_FILE=%s; oldeggs=%s/eggs neweggs=%s/eggs dir=/%s\n"+
		"old=%s$dir new=%s$dir; cd %s\n%s\n%s", strings.Join(u.c.Addrs(), ","), u.c.Key(), u.r.bin,
		scenario.Binaries(), dir,
		u.old.Dir, u.now.Dir, t.TempDir(), linkAssertions, script)
}

type linkStep struct{ name, script string }

// steps returns what the release's programs do with the links of makeLinks.
func (u *linkUpgrade) steps(policy string) []linkStep {
	steps := []linkStep{{"read", readLinks}, {"names", changeLinkNames}, {"snapshots", readLinkSnapshots}}
	if u.r.protocol >= changeableProtocol {
		steps = append(steps, linkStep{"collect", collectLinks})
	}
	switch {
	case u.r.protocol < changeableProtocol, u.r.protocol >= wire.SharingVersion && policy == "changeable":
		steps = append(steps, linkStep{"write", refusedWrites + refusedOverwrite + unchangedLinks})
	case u.r.protocol >= wire.SharingVersion:
		steps = append(steps, linkStep{"write", refusedWrites + unchangedLinks + overwriteOneName})
	case policy == "changeable":
		steps = append(steps, linkStep{"write", refusedClose + unchangedLinks})
	default:
		steps = append(steps, linkStep{"write", overwriteOneName})
	}
	if u.r.protocol >= wire.SharingVersion {
		steps = append(steps, linkStep{"link", linkLinks})
	}
	return steps
}

const linkAssertions = `set -E -o pipefail; trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"' ERR
	equal() { [ "$1" = "$2" ] || { echo "FAILED in line ${BASH_LINENO[-1]}: got '$1', want '$2'"; exit 1; }; }
	holds() { equal "$1: $(xargs <"$1")" "$1: $(echo "${@:2}")"; }
	names() { local n=$1 f; shift; for f; do equal "$f: $(stat -c %h "$f")" "$f: $n"; done; }
	refused() { if (eval "$1") 2>error; then equal "$1 succeeds" "an error"; fi; }
	files() { find . ! -type d ! -name fifo "$@" | sort; } # 0.1 shows a FIFO as a regular file
	manifest() { (cd "$1"; files -printf '%y %m %U %G %s %T@ %p %l\n'
		files -type f | xargs getfattr -d; files -type f | xargs cksum); }
	sweep() { $neweggs gc >/dev/null; }`

// storeCopies has a mount of protocol 12 imitate links.
const storeCopies = `mkdir $old; $oldeggs policy set $dir files=changeable; cd $old
	echo first >file; head -c 3000000 /dev/urandom >large; ln -s file symlink; mkfifo fifo
	for f in file large symlink fifo; do ln -P $f $f.2; i=$(stat -c %i $f); equal $(stat -c %i $f.2) $i; done`

const checkStoredCopies = `cd $new
	names 1 *; equal $(stat -c %i * | sort -u | wc -l) 8
	holds file.2 first; cmp large large.2; equal $(readlink symlink.2) file; test -p fifo; test -p fifo.2
	chmod 600 fifo file; equal "$(stat -c %a fifo.2 file.2 | xargs)" "644 644"
	echo second >>file; holds file first second; holds file.2 first
	ln file.2 file.3; names 2 file.2 file.3; names 1 file
	rm large; equal $(wc -c <large.2) 3000000`

// makeLinks gives files of all sorts a name in each of the directories a, b and c. It needs $policy.
const makeLinks = `
	$neweggs mkdir $dir; $neweggs policy set $dir files=$policy; mkdir $new/a $new/c; cd $new/a
	echo zero >small; echo first >small; : >empty; head -c 3000000 /dev/urandom >large; ln -s small symlink; mkfifo fifo
	{ echo begin; head -c 20M /dev/zero; echo end; } >sparse
	setfattr -n user.note -v hello small; chmod 640 small; chown 12:34 large
	cp -al $new/a $new/b
	for f in small empty large sparse; do $neweggs ln $dir/a/$f $dir/c/$f; done
	ln -P symlink fifo ../c; names 3 $new/?/*`

const readLinks = `manifest $new/a >want
	manifest $old/b | diff want -; equal "$(ls $old/b)" "$(ls $new/b)"; names 1 $old/b/*
	equal "$(stat -c '%F %s %b' - <$old/b/sparse)" "$(stat -c '%F %s %b' $old/b/sparse)"
	cp -a $old/b cp; manifest cp | diff want -
	cp -a $old/b $old/copy; manifest $new/copy | diff want -; names 1 $new/copy/*
	rsync -aHX $old/b/ rsync; manifest rsync | diff want -
	mkdir tar; tar -c --xattrs --format=posix -C $old/b . | tar -x --xattrs -C tar; manifest tar | diff want -
	hidden=$(getfattr -Rh -m - cp rsync tar $new/copy | sed -n /eggsfs_/p); equal "$hidden" ''
	$oldeggs ls -l $dir/b | grep 3000000; $oldeggs stat $dir/b/large | grep 3000000
	$oldeggs cat $dir/b/large | cmp - $new/a/large; $oldeggs get $dir/c/small small; holds small first
	echo second >$new/a/small; holds $old/b/small second; equal $($oldeggs cat $dir/c/small) second`

const changeLinkNames = `chmod 600 $old/b/small; chown 5:6 $old/b/small; touch -d @1000000000 $old/b/small
	equal "$(stat -c '%a %u %g %Y' $new/a/small)" "600 5 6 1000000000"
	mv $old/b/small $old/b/renamed; chmod 600 $old/b/renamed; holds $old/b/renamed first
	mv $old/b/renamed $old/moved; $oldeggs mv $dir/c/small $dir/c/renamed
	sweep; names 3 $new/moved $new/c/renamed
	echo second >$new/moved; holds $old/a/small second; holds $old/c/renamed second

	echo other >$old/b/other; mv $old/b/other $old/b/large; echo put >put; $oldeggs put put $dir/c/large
	rm $old/b/{empty,symlink,fifo}; $oldeggs rm $dir/c/empty $dir/c/renamed
	sweep; names 1 $new/?/large $new/a/empty; names 2 $new/a/{small,symlink,fifo}
	holds $new/b/large other; holds $new/c/large put; equal $(wc -c <$new/a/large) 3000000

	echo third >$new/moved; $oldeggs undelete $dir/c/renamed; $oldeggs undelete --as before $dir/b/large
	holds $new/c/renamed second; holds $old/a/small third; cmp $new/b/before $new/a/large
	sweep; names 1 $new/c/renamed $new/b/before; names 2 $new/a/small`

const readLinkSnapshots = `first=$(date -u +%FT%T.%NZ); manifest $new/b >want
	echo second >$new/a/small; second=$(date -u +%FT%T.%NZ)
	rm $old/b/{small,large}; sweep; echo third >$new/a/small
	for d in b c; do
		manifest $old/$d/.snapshot/$first | diff want -; holds $old/$d/.snapshot/$second/small second
		equal $($oldeggs cat --at $first $dir/$d/small) first; equal $($oldeggs cat --at $second $dir/$d/small) second
		$oldeggs ls -l --at $first $dir/$d | grep 3000000; $oldeggs snapshots $dir/$d/small
	done`

const collectLinks = `manifest $new/a >want
	rm -r $old/b; $oldeggs rm -r $dir/c; $oldeggs gc --now --yes $dir; $oldeggs gc
	manifest $new/a | diff want -; sweep; names 1 $new/a/*
	$oldeggs gc --now --yes $dir; manifest $old/a | diff want -; refused "$oldeggs undelete -r $dir/b; ls $new/b/large"`

// refusedWrites has the shell check open(2) and write(2), and ignore close(2).
const refusedWrites = `manifest $new/a >want; chmod 640 $old/b/small
	for f in small large empty; do
		refused "echo x >>$old/b/$f"; refused "echo x 1<>$old/b/$f"; refused "truncate -s 1 $old/b/$f"
	done
	refused "perl -e 'open F, q(+<), shift or die; truncate F, 0 or die' $old/b/small"
`

const refusedOverwrite = `refused "echo x >$old/b/small"; refused "echo x >$old/b/large"
`

const refusedClose = `manifest $new/a >want; refused "echo x | dd of=$old/b/small oflag=append conv=notrunc"
`

const unchangedLinks = `sweep; names 3 $new/?/*; manifest $new/b | diff want -; manifest $old/b | diff want -
`

const overwriteOneName = `echo second >$old/b/small; sweep
	holds $new/b/small second; holds $new/a/small first; names 1 $new/b/small; names 2 $new/a/small
	equal "$(getfattr -d -m - --absolute-names $new/b/small | grep =)" 'user.note="hello"'`

// linkLinks tries the imitation of link(2), which is refused for regular files.
const linkLinks = `manifest $new/a >want
	for f in small large empty; do refused "ln $old/b/$f $old/$f"; grep 'not permitted' error; done
	for f in symlink fifo; do ln -P $old/b/$f $old/$f; names 1 $new/$f; test ! $new/$f -ef $new/a/$f; done
	equal $(readlink $new/symlink) small; test -p $new/fifo; rm $old/{symlink,fifo}
` + unchangedLinks
