package jepsen

import (
	"encoding/json"
	"strings"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// withKey returns the login of an owner who can read the mount's key.
func (l login) withKey() login {
	sh(l.t, "cd %s; install -o 2001 -m 600 key user.key", l.top)
	l.keyFile = l.top + "/user.key"
	return l
}

// relativePathsWithKey: a key relinks what a relative path names, and absolute paths stay those of the cluster. The
// commands find the cluster by the mount.
func relativePathsWithKey(l login) {
	l = l.withKey()
	l.ok(owner, `mkdir d; echo 1 >d/old; echo 2 >d/f; was=$(stat -c %i d/f); rm d/old; sleep 1.1; echo >d/g; rm d/f d/g
		cd d; eggs undelete -r ../d; test "$(stat -c %i f)" = $was; cat old`, "(?m)^../d/f$", "\n1\n$")
	cluster := "eggs --cluster " + l.c.Node(0).Addr
	l.ok(owner, "rm d/f; "+cluster+" undelete d/f; rm d/f; "+cluster+" undelete "+l.path+"/d/f; cat d/f", "\n2\n$")
	l.refused(owner, cluster+" undelete "+l.dir+"/d/f", "not a path in the cluster")
	l.ok(owner, cluster+" policy set d snapshot=900h; eggs policy get d", "900h")
	l.refused(owner, "eggs undelete .snapshot/1s/d/f", "not in the present tree")
}

// hiddenEntries: undelete -r exited with 0 although it had left out a colleague's files.
func hiddenEntries(l login) {
	l.ok(member, "mkdir -p project/e; echo 1 >project/e/secret")
	out := l.ok(owner, "echo 2 >project/e/mine; rm project/e/*; mv project/e .; eggs undelete -r e || echo exit $?; ls e",
		"you may not see", "exit 6\nmine\n$")
	if strings.Contains(out, "secret") {
		l.t.Errorf("a hidden file is named: %s", out)
	}
	l.ok(owner, "mkdir -m 744 listed; echo >listed/f; rm listed/f")
	l.refused(stranger, "eggs snapshots listed", "permission denied")
}

// s3MetadataReturns: the gateway's checksums hold only for the file that they name, so a copy had none. One that was
// void stays so.
func s3MetadataReturns(l login) {
	needs.Programs(l.t, "getfattr", "setfattr")
	for _, files := range []string{"write-once", "changeable"} {
		l := l.home(l.t, l.path+"/"+files, "files="+files)
		l.ok(owner, "echo 1 >valid; echo 2 >void; setfattr -n user.s3.etag -v 'tag 0123456789abcdef' void")
		l.ok(owner, "setfattr -n user.s3.etag -v 'tag "+l.idOf("valid")+"' valid; chmod 400 valid")
		for _, undelete := range []string{"undelete -r .", "undelete -r --at $at ."} {
			l.ok(owner, "at=$(date -u +%FT%T.%NZ); rm -f valid void; eggs "+undelete)
			l.ok(owner, "getfattr -n user.s3.etag valid void; stat -c %a valid",
				"valid\n.*tag "+l.idOf("valid"), "void\n.*tag 0123456789abcdef", "\n400\n")
		}
	}
}

// idOf returns the id of a file's current version.
func (l login) idOf(name string) string {
	var versions []struct{ ID string }
	require.NoError(l.t, json.Unmarshal([]byte(run(l.t, l.c, "-o", "json", "snapshots", l.path+"/"+name)), &versions))
	return versions[len(versions)-1].ID
}

// whoOnAnotherMachine follows the installation guide, which gives both machines one key.
func whoOnAnotherMachine(l login) {
	m, err := l.c.Mount("--key-file", l.top+"/key")
	require.NoError(l.t, err)
	l.t.Cleanup(m.Close)
	l.ok(owner, "echo >f; rm f; eggs snapshots --who "+m.Dir+l.path+"/f", `2001 +rm `)
}

// inRemovedDirectory: a user notices her mistake in a shell whose directory is gone.
func inRemovedDirectory(l login) {
	for _, l := range []login{l, l.withKey()} {
		l.ok(owner, `mkdir -p d/e; cd d/e; echo 1 >f; rm -r ../../d; eggs undelete -r .; cd "$PWD"; cat f; rm f; sleep 1.1`,
			"was removed", "\n1\n$")
	}
}

// mistakeInWALMode: the previous version of a database came with the WAL that held the mistake.
func mistakeInWALMode(l login) {
	needs.Programs(l.t, "sqlite3")
	l.ok(owner, `eggs policy set . files=changeable
		sqlite3 db 'pragma journal_mode=wal; create table t(x); insert into t values(1), (2)'; sqlite3 db 'delete from t'
		eggs undelete --as old db; sqlite3 old 'select count(*) from t'`, "\n2\n$")
}
