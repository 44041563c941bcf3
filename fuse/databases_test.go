package fuse

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/needs"
)

// prints runs a script, and checks its output.
func (r *testMount) prints(script, want string) {
	r.Helper()
	if got := strings.TrimSpace(r.sh(script)); got != want {
		r.Errorf("%s: got %q, want %q", script, got, want)
	}
}

// TestRefusedChangeLeavesSQLiteReadable: SQLite could open a finished database for writing. It then left a journal or
// an index that made all later queries fail. In WAL mode, a read-only query was enough.
func TestRefusedChangeLeavesSQLiteReadable(t *testing.T) {
	for _, mode := range []string{"delete", "wal"} {
		t.Run(mode, func(t *testing.T) {
			r := newTestMount(t)
			r.sh("sqlite3 db 'pragma journal_mode=" + mode + "; create table t(a); insert into t values(1)'; cp db read")
			out, err := r.try("sqlite3 db 'insert into t values(2)'")
			if err == nil || !strings.Contains(out, "readonly database") {
				t.Errorf("an insert: %v: %s", err, out)
			}
			for _, db := range []string{"$O/db", "$D/db", "-readonly $D/read", "-readonly $O/read", "$D/read"} {
				r.prints("sqlite3 "+db+" 'select sum(a) from t'", "1")
			}
		})
	}
}

// TestFinishedWALIsRead: 0.8 has left databases whose commits are in a finished WAL, and no query worked on them.
func TestFinishedWALIsRead(t *testing.T) {
	r := newTestMount(t)
	t.Setenv("TMP", t.TempDir())
	r.sh(`sqlite3 $TMP/db 'pragma journal_mode=wal; create table t(a); insert into t values(1); pragma wal_checkpoint' \
		'insert into t values(2)' ".shell cp $TMP/db $TMP/db-wal $TMP/db-shm $D"`)
	r.prints(`sqlite3 "file:$O/db?immutable=1" 'select sum(a) from t'`, "1")
	r.prints("sqlite3 $O/db 'select sum(a) from t'", "3")
	r.prints("if sqlite3 db 'insert into t values(4)' 2>/dev/null; then exit 1; fi; sqlite3 $O/db 'select sum(a) from t'",
		"3")
}

// TestSQLiteIsCreatedThroughSeveralConnections: a database takes further connections while its creator has it open. That
// also holds after a child of the creator has closed the descriptors that it inherited.
func TestSQLiteIsCreatedThroughSeveralConnections(t *testing.T) {
	r := newTestMount(t)
	r.sh(`python3 -c 'if True:
		import sqlite3, subprocess
		def connect(): return sqlite3.connect("db", isolation_level=None)
		first = connect()
		first.executescript("pragma journal_mode=wal; create table t(a); insert into t values(1)")
		second = connect()
		second.execute("insert into t values(2)")
		subprocess.run("true")
		third = connect()
		third.execute("insert into t values(4)")
		for c in third, second, first: c.close()'`)
	r.prints("sqlite3 $O/db 'select sum(a) from t'", "7")
}

// TestRefusedChangeLeavesLMDBReadable: the next reader gets what was committed before.
func TestRefusedChangeLeavesLMDBReadable(t *testing.T) {
	needs.Programs(t, "mdb_load", "mdb_dump")
	r := newTestMount(t)
	r.sh(`mkdir db; printf 'first\n1\n' | mdb_load -T db`)
	r.prints(`printf 'second\n2\n' | mdb_load -T db 2>&1 | grep -o 'Read-only file system'`, "Read-only file system")
	r.prints(`mdb_dump -p $O/db | grep '^ ' | xargs`, "first 1")
}

// TestRefusedChangeLeavesHDF5Readable: the next reader gets what was written before.
func TestRefusedChangeLeavesHDF5Readable(t *testing.T) {
	needs.PythonModule(t, "h5py")
	r := newTestMount(t)
	const add = `/usr/bin/python3 -c 'import h5py, sys; f = h5py.File("db", "a"); f[sys.argv[1]] = [1]; f.close()' `
	r.sh(add + "first")
	if out, err := r.try(add + "second"); err == nil || !strings.Contains(out, "Read-only file system") {
		t.Errorf("a change: %v: %s", err, out)
	}
	r.prints(`/usr/bin/python3 -c 'import h5py, sys; f = h5py.File(sys.argv[1]); print(*f, *f["first"])' $O/db`, "first 1")
}

// TestOpensOfFinishedDatabase: only O_RDWR without O_TRUNC is refused, and only for the files of a database.
func TestOpensOfFinishedDatabase(t *testing.T) {
	r := newTestMount(t)
	database := "SQLite format 3\x00" + strings.Repeat("x", 496)
	for name, content := range map[string]string{"db": database, "db-shm": "x"} {
		r.ok(os.WriteFile(r.path(name), []byte(content), 0o644))
		for _, path := range []string{r.path(name), r.other(name)} {
			_, err := os.OpenFile(path, os.O_RDWR, 0)
			r.errno("O_RDWR of "+path, err, unix.EROFS)
		}
		for _, flags := range []int{os.O_RDONLY, os.O_WRONLY, os.O_RDWR | os.O_TRUNC} {
			r.ok(r.open(name, flags).Close())
		}
	}
	for name, content := range map[string]string{"other": strings.Repeat("x", 512), "empty-shm": ""} {
		r.ok(os.WriteFile(r.path(name), []byte(content), 0o644))
		r.ok(r.open(name, os.O_RDWR).Close())
	}
}
