package users

import (
	"encoding/json"
	"fmt"
	"strings"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// relativePathsWithKey: a key relinks what a relative path names, and absolute paths stay those of the cluster. The
// commands find the cluster by the mount.
func relativePathsWithKey(l scenario.Login) {
	l = l.WithKey()
	l.OK(scenario.Owner,
		`mkdir d; echo 1 >d/old; echo 2 >d/f; was=$(stat -c %i d/f); rm d/old; sleep 1.1; echo >d/g; rm d/f d/g
		cd d; eggs undelete -r ../d; test "$(stat -c %i f)" = $was; cat f`, "(?m)^../d/f$", "\n2\n$")
	cluster := "eggs --cluster " + l.Cluster.Node(0).Addr
	l.OK(scenario.Owner,
		"rm d/f; "+cluster+" undelete d/f; rm d/f; "+cluster+" undelete "+l.Path+"/d/f; cat d/f", "\n2\n$")
	l.Refused(scenario.Owner, cluster+" undelete "+l.Dir+"/d/f", "not a path in the cluster")
	l.OK(scenario.Owner, cluster+" policy set d snapshot=900h; eggs policy get d", "900h")
	l.Refused(scenario.Owner, "eggs undelete .snapshot/1s/d/f", "not in the present tree")
}

// hiddenEntries: undelete -r exited with 0 although it had left out a colleague's files.
func hiddenEntries(l scenario.Login) {
	l.OK(scenario.Member, "mkdir -p project/e; echo 1 >project/e/secret")
	out := l.OK(scenario.Owner,
		"echo 2 >project/e/mine; rm project/e/*; mv project/e .; eggs undelete -r e || echo exit $?; ls e",
		"you may not see", "exit 6\nmine\n$")
	if strings.Contains(out, "secret") {
		l.T.Errorf("a hidden file is named: %s", out)
	}
	l.OK(scenario.Owner, "mkdir -m 744 listed; echo >listed/f; rm listed/f")
	l.Refused(scenario.Stranger, "eggs snapshots listed", "permission denied")
}

// expiredTime: a time of which a version has expired is not listed, and no copy of it deletes. What remains of it can
// still be restored.
func expiredTime(l scenario.Login) {
	l.OK(scenario.Owner, `mkdir -p d/sub; echo 1 >d/sub/expired; echo 2 >d/sub/retained; cp -r d copy
		date -u +%FT%T.%NZ >at; rm d/sub/*`)
	scenario.Run(l.T, l.Cluster, "gc", "--now", "--yes", l.Path+"/d/sub/expired")
	l.Refused(scenario.Owner, "ls d/.snapshot/$(cat at)/sub", "Input/output error")
	put := "eggs --cluster " + l.Cluster.Node(0).Addr + " put -r --delete d/.snapshot/$(cat at)/. " + l.Path + "/copy"
	l.WithKey().Refused(scenario.Owner, put, "sub: input/output error")
	l.OK(scenario.Owner, "eggs undelete -r --at $(cat at) d || echo exit $?; cat copy/sub/expired d/sub/*",
		"d/sub: .*may lack entries", "\nexit 6\n1\n2\n$")
}

// sameWithAndWithoutKey: a project returns with its tag files and its hard links, and what was moved returns as a copy.
func sameWithAndWithoutKey(top scenario.Login) {
	for i, l := range []scenario.Login{top, top.WithKey()} {
		l = l.Home(l.T, fmt.Sprint(top.Path, "/", i))
		l.OK(scenario.Owner, `mkdir -p p/sub; eggs policy set p files=changeable
			echo 1 >p/log; ln p/log p/sub/b; ln p/log p/sub/c; ln -s log p/latest; sleep 1.1; date -u +%FT%T.%NZ >at`)
		const check = "; echo 2 >>p/log; cat p/sub/b p/sub/c p/latest"
		for _, accident := range []string{
			"rm -r p; eggs undelete -r p",
			"rm -r p; eggs undelete -r --at $(cat at) p",
			"echo other >p/log; mv p/latest p/previous; ln -s x p/latest; eggs undelete -r --at $(cat at) --replace p",
			"rm -r p; eggs undelete -r --at $(cat at) p; date -u +%FT%T.%NZ >at; mv p q; eggs undelete -r --at $(cat at) p",
		} {
			l.OK(scenario.Owner, accident+check, "\n1\n2\n1\n2\n1\n2\n$")
			l.OK(scenario.Owner, "echo 1 >p/log; sleep 1.1; date -u +%FT%T.%NZ >at")
		}
		l.OK(scenario.Owner, "mv q/log q/renamed; eggs undelete q/log; cat q/log q/renamed", "\n1\n1\n$")
		l.OK(scenario.Owner, "echo 3 >x; ln x y; rm x y; eggs undelete x y; test x -ef y")

		l.OK(scenario.Owner, "mkdir -p t/d; echo >t/d/f; rm -r t/d; echo >t/d; eggs undelete -r t || echo exit $?", "exit 6")
		l.OK(scenario.Owner, "mkdir -m 700 private; mkdir open; echo >private/f; rm -r private")
		l.Refused(scenario.Owner, "eggs undelete -r --as open private", "give another NAME")

		l.Refused(scenario.Owner, `bash -c 'mkdir u; exec >u/out; echo half; kill -9 $$'`)
		l.Await("eggs snapshots u/out | grep unfinished")
		l.OK(scenario.Owner, "eggs undelete -r u; test ! -e u/out", "(?s)unfinished files .* eggs undelete u/out\n")
	}
}

// s3MetadataReturns: the gateway's checksums hold only for the file that they name, so a copy had none. One that was
// void stays so.
func s3MetadataReturns(l scenario.Login) {
	needs.Programs(l.T, "getfattr", "setfattr")
	for _, files := range []string{"write-once", "changeable"} {
		l := l.Home(l.T, l.Path+"/"+files, "files="+files)
		l.OK(scenario.Owner, "echo 1 >valid; echo 2 >void; setfattr -n user.s3.etag -v 'tag 0123456789abcdef' void")
		l.OK(scenario.Owner, "setfattr -n user.s3.etag -v 'tag "+idOf(l, "valid")+"' valid; chmod 400 valid")
		for _, undelete := range []string{"undelete -r .", "undelete -r --at $at ."} {
			l.OK(scenario.Owner, "at=$(date -u +%FT%T.%NZ); rm -f valid void; eggs "+undelete)
			l.OK(scenario.Owner, "getfattr -n user.s3.etag valid void; stat -c %a valid",
				"valid\n.*tag "+idOf(l, "valid"), "void\n.*tag 0123456789abcdef", "\n400\n")
		}
	}
}

// idOf returns the id of a file's current version.
func idOf(l scenario.Login, name string) string {
	var versions []struct{ ID string }
	out := scenario.Run(l.T, l.Cluster, "-o", "json", "snapshots", l.Path+"/"+name)
	require.NoError(l.T, json.Unmarshal([]byte(out), &versions))
	return versions[len(versions)-1].ID
}

// whoOnAnotherMachine follows the installation guide, which gives both machines one key.
func whoOnAnotherMachine(l scenario.Login) {
	m, err := l.Cluster.Mount("--key-file", l.Top+"/key")
	require.NoError(l.T, err)
	l.T.Cleanup(m.Close)
	l.OK(scenario.Owner, "echo >f; rm f; eggs snapshots --who "+m.Dir+l.Path+"/f", `2001 +rm `)
}

// inRemovedDirectory: a user notices her mistake in a shell whose directory is gone.
func inRemovedDirectory(l scenario.Login) {
	for _, l := range []scenario.Login{l, l.WithKey()} {
		l.OK(scenario.Owner,
			`mkdir -p d/e; cd d/e; echo 1 >f; rm -r ../../d; eggs undelete -r .; cd "$PWD"; cat f; rm f; sleep 1.1`,
			"was removed", "\n1\n$")
	}
}

// mistakeInWALMode: the previous version of a database came with the WAL that held the mistake.
func mistakeInWALMode(l scenario.Login) {
	needs.Programs(l.T, "sqlite3")
	l.OK(scenario.Owner, `eggs policy set . files=changeable
		sqlite3 db 'pragma journal_mode=wal; create table t(x); insert into t values(1), (2)'; sqlite3 db 'delete from t'
		eggs undelete --as old db; sqlite3 old 'select count(*) from t'`, "\n2\n$")
}
