package jepsen

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// person is the command that starts a user's programs.
type person string

const (
	owner         person = "setpriv --reuid 2001 --regid 2001 --groups 3000"
	member        person = "setpriv --reuid 2002 --regid 2002 --groups 3000"
	stranger      person = "setpriv --reuid 2003 --regid 2003 --clear-groups"
	containerRoot person = " unshare --map-root-user" // follows one of the others
)

// login is a directory on root's mount with a client key, for users who have no key.
type login struct {
	t         *testing.T
	c         *cluster.Cluster
	top       string // has the program eggs
	mount     string
	dir, path string // the working directory, and its path in the cluster
	keyFile   string // that the owner can read; default: none
}

func newLogin(t *testing.T) login {
	needs.Root(t)
	needs.Programs(t, "setpriv", "unshare")
	return loginOf(t, start(t, 1, "--reserve", "1MiB"), binaries, "--cross-volumes", "--block-tls", "on")
}

// loginOf mounts with the program in the folder bin.
func loginOf(t *testing.T, c *cluster.Cluster, bin string, flags ...string) login {
	top, err := os.MkdirTemp(filepath.Dir(c.Key()), "login")
	require.NoError(t, err)
	sh(t, "cd %s; chmod 755 . ..; install %s/eggs .", top, binaries)
	run(t, c, "key", "make", "--role", "client", filepath.Base(top), "-o", top+"/key")
	m, err := c.MountOf(bin, append(flags, "--key-file", top+"/key")...)
	require.NoError(t, err)
	t.Cleanup(m.Close)
	return login{t: t, c: c, top: top, mount: m.Dir, dir: m.Dir, path: "/"}
}

// home returns the login in a new directory of the owner and the group. It gets its tags before the mount can cache
// them.
func (l login) home(t *testing.T, path string, tags ...string) login {
	if len(tags) > 0 {
		run(t, l.c, "mkdir", path)
		run(t, l.c, append([]string{"policy", "set", path}, tags...)...)
	}
	l.t, l.dir, l.path = t, l.mount+path, path
	sh(t, "install -d -o 2001 -g 3000 -m 2775 %s", l.dir)
	return l
}

func (l login) try(who person, script string) (string, error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), 3*time.Minute)
	defer cancel()
	words := append(strings.Fields(string(who)), "bash", "-ec", "umask 2; cd "+l.dir+"\n"+script)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	key := cmp.Or(l.keyFile, l.top+"/key")
	cmd.Dir, cmd.Env = "/", []string{"PATH=" + l.top + ":/usr/bin", "HOME=" + l.top, "EGGS_KEY_FILE=" + key}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// ok runs a script that must succeed, and print matches of some patterns.
func (l login) ok(who person, script string, patterns ...string) string {
	l.t.Helper()
	out, err := l.try(who, script)
	if err != nil {
		l.t.Fatalf("%s: %s: %v\n%s", who, script, err, out)
	}
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(out) {
			l.t.Errorf("%s: %s: no match of %q in\n%s", who, script, p, out)
		}
	}
	return out
}

// refused runs a command that must fail.
func (l login) refused(who person, command string, patterns ...string) string {
	l.t.Helper()
	return l.ok(who, "! "+command, patterns...)
}

func (l login) await(script string) {
	l.t.Helper()
	wait.Until(l.t, script, func() bool { _, err := l.try(owner, script); return err == nil })
}

func TestUsersWithoutKey(t *testing.T) {
	l := newLogin(t)
	for _, part := range []struct {
		name string
		test func(login)
	}{
		{"guide", usersGuide},
		{"guide-with-key", func(l login) { usersGuide(l.withKey()) }},
		{"relative", relativePathsWithKey},
		{"hidden", hiddenEntries},
		{"s3", s3MetadataReturns},
		{"removed", inRemovedDirectory},
		{"wal", mistakeInWALMode},
		{"who", whoOnAnotherMachine},
		{"json", sameJSONWithKey},
		{"undelete", undeleteWithoutKey},
		{"names", oddNames},
		{"stored", checkpointsFillHome},
		{"budget", budgetWithoutKey},
		{"erased", erasedWithoutKey},
		{"page", publicPage},
		{"option", noUserPolicy},
		{"outage", statusInOutage},
	} {
		t.Run(part.name, func(t *testing.T) { part.test(l.home(t, "/"+part.name)) })
	}
}

// usersGuide runs each command of the users' page, and checks its effect.
func usersGuide(l login) {
	needs.Programs(l.t, "git")
	run(l.t, l.c, "policy", "set", l.path, "quota=10MiB")
	then := strings.TrimSpace(l.ok(owner, `mkdir -p work results/sub; echo 1 >work/log; echo r >results/sub/r
		echo pdf >report.pdf; echo old >notes; date -u +%FT%T.%NZ; echo new >notes; rm -r report.pdf results`))
	l.refused(owner, "echo 2 >>work/log")
	l.refused(owner, `bash -c 'exec >out.dat; echo half; kill -9 $$'`)
	l.await("eggs snapshots out.dat | grep unfinished; eggs du -s . | grep '^6 B'")
	effects := map[string][2]string{ // a further script, and a pattern for the output of both
		"eggs status":                                  {"", `(?s)work/log refused.*eggs policy set /\S+/work files=changeable`},
		"eggs policy set work files=changeable":        {"echo 2 >>work/log; cat work/log", "1\n2\n"},
		"eggs policy get work":                         {"", `files +changeable`},
		"git config --global core.createObject rename": {"git init -q g; echo >g/f; git -C g add f; git -C g fsck", ""},
		"eggs df .":                                    {"", "10 MiB"},
		"eggs du .":                                    {"", `\d B .* work\n`},
		"eggs snapshots .":                             {"", "replaced .* notes\nunfinished .* out.dat\ndeleted .* report.pdf\n"},
		"eggs snapshots --who report.pdf":              {"", `2001 +rm `},
		"eggs undelete report.pdf":                     {"cat report.pdf", "\npdf\n"},
		"eggs undelete --as notes.old notes":           {"cat notes.old notes", "\nold\nnew\n"},
		"eggs undelete -r results":                     {"cat results/sub/r", "\nr\n"},
		"eggs undelete -r --dry-run results":           {"", "0 entries would be restored"},
		"ls .snapshot/3h/":                             {"", "report.pdf"},
		"cp -a .snapshot/3h/results results.old":       {"diff -r results results.old", "^$"},
		"ls .snapshot":                                 {"", "1h"},
		"eggs undelete --as part.dat out.dat":          {"cat part.dat", "\nhalf\n"},
	}
	prefix := "export HOME=$PWD/work; "
	if l.keyFile != "" {
		prefix += "export EGGS_CLUSTER=" + l.c.Node(0).Addr + "; "
		effects["eggs status"] = [2]string{"", `(?s)healthy.*lost on the mounts.*out.dat`}
	}
	page, err := os.ReadFile("../docs/guide/using.md")
	require.NoError(l.t, err)
	for _, m := range regexp.MustCompile(`(?m)^    (\S.*?) *(#.*)?$`).FindAllStringSubmatch(string(page), -1) {
		effect, known := effects[m[1]]
		if !known {
			l.t.Errorf("the test does not know the effect of %q", m[1])
		}
		delete(effects, m[1])
		l.ok(owner, prefix+strings.ReplaceAll(m[1], "3h", then)+"\n"+effect[0], effect[1])
	}
	if len(effects) > 0 {
		l.t.Errorf("not on the page: %q", effects)
	}
	if l.keyFile != "" {
		return
	}
	for _, command := range []string{"ls /", "policy set . quota=none", "policy set . files=99", "status --exit-code"} {
		l.refused(owner, "eggs "+command, "for administrators", "Without a key")
	}
	l.refused(owner, "eggs --cluster 127.0.0.1:1 status", "needs a key")
	l.refused(owner, "EGGS_KEY_FILE=/mistyped eggs df", "there is no key file /mistyped")
	l.refused(owner, "eggs du /", "not on a mount")
}

// sameJSONWithKey: only the paths differ.
func sameJSONWithKey(l login) {
	run(l.t, l.c, "policy", "set", l.path, "quota=10MiB")
	l.ok(owner, "mkdir d gone; echo 1 >d/f; echo 22 >d/f; echo 3 >gone/g; echo 4 >h; mv h d/i; rm -r gone")
	l.await("eggs du -s | grep '^5 B'")
	varying := regexp.MustCompile(`,\s*"(snapshot_path|free_bytes)": [^,\n]*`)
	parse := func(text string) (v any) {
		require.NoError(l.t, json.Unmarshal([]byte(varying.ReplaceAllString(text, "")), &v))
		return v
	}
	for _, command := range []string{
		"du %s", "du %s/d/f", "df %s", "policy get %s/d", "snapshots %s", "snapshots %s/d/f", "snapshots %s/gone",
		"snapshots --who %s/gone/g", "undelete -n -r %s/gone",
	} {
		var got, want, again string
		wait.Until(l.t, "the usage has settled", func() bool {
			keyed := strings.Fields("-o json " + fmt.Sprintf(command, l.path))
			want = run(l.t, l.c, keyed...)
			got = l.ok(owner, "eggs 2>/dev/null -o json "+fmt.Sprintf(command, l.dir))
			again = run(l.t, l.c, keyed...)
			return reflect.DeepEqual(parse(want), parse(again))
		})
		if !reflect.DeepEqual(parse(strings.ReplaceAll(got, l.mount, "")), parse(want)) {
			l.t.Errorf("%s without a key:\n%s\nwith one:\n%s", command, got, want)
		}
	}
}

func undeleteWithoutKey(l login) {
	const list = `find t -printf '%p %M %u %g %l\n' -type f -printf '%p %T@\n' -exec cksum {} + | sort`
	for _, files := range []string{"write-once", "changeable"} {
		l := l.home(l.t, l.path+"/"+files)
		l.ok(owner, "eggs policy set . files="+files)
		before := l.ok(owner, `mkdir -p t/a/b t/empty; echo >t/junk; rm t/junk; sleep 1.1
			head -c 3M /dev/urandom >t/a/big; echo 1 >t/a/b/f; chmod 400 t/a/b/f; chmod 750 t/a; ln -s a/big t/symlink
			echo 2 >t/x; ln t/x t/a/link; echo 3 >t/y; mv t/y t/a/moved; mkfifo t/fifo; : >t/zero; `+list)
		l.ok(owner, "rm -rf t; eggs undelete -n -r t; test ! -e t")
		for _, removal := range []string{":", ":", "rm -rf t/*"} { // the second has nothing left to do
			l.ok(owner, removal+"; eggs undelete -r t")
			if after := l.ok(owner, list); after != before {
				l.t.Errorf("%s: restored\n%s\nof\n%s", files, after, before)
			}
		}

		l.ok(owner, "mkdir d; echo old >d/f; echo old >d/g; touch -d @1 d/f; rm -r d")
		l.ok(owner, "mkdir d; echo new >d/f; touch -d @1 d/f; echo old >h; echo new >h; chmod 600 h")
		l.refused(owner, "eggs undelete -r d", "d/f: file exists: give --as NAME or --replace")
		l.refused(owner, "eggs undelete h", "file exists")
		l.ok(owner, "cat d/f d/g h; ls -A d", "^new\nold\nnew\nf\ng\n$")
		l.ok(owner, "eggs undelete --replace h; cat h; stat -c %a h", "\nold\n600\n$")
		// The journal of a committed transaction must not come back, nor the rest of a failed restore.
		const commit = "echo >db/d-journal; unlink db/d-journal; "
		l.ok(owner, "mkdir db; echo >db/d; echo >db/notes; rm db/notes; "+commit+
			"echo >db/.notes.46QWDZMRX3AF; unlink db/.notes.*; ln -s db via; eggs undelete -r via", "lists 1 more event")
		l.ok(owner, "ls -A db", "^d\nnotes\n$")
		l.ok(owner, commit+"echo >db/d-wal; rm db/*; rmdir db; eggs undelete -r db &>/dev/null; ls -A db", "^d\nd-wal\nnotes\n$")
		l.refused(owner, "eggs undelete never", "no version is kept")
	}
}

// oddNames: no name reaches the terminal as control characters, and each is restored exactly.
func oddNames(l login) {
	needs.Programs(l.t, "script")
	sh(l.t, "cat >%s/odd <<'END'\n%s\nEND", l.top, `stty -onlcr
		n=$'\e[2J\n\xff\r'; mkdir "$n"; echo 1 >"$n/$n"; if { echo >>"$n/$n"; } 2>/dev/null; then exit 1; fi; rm "$n/$n"
		for o in table json; do
			eggs -o $o du; eggs -o $o df "$n"; eggs -o $o snapshots "$n"; eggs -o $o snapshots --who "$n"
			eggs -o $o status; eggs -o $o undelete -r "$n"; rm "$n/$n"
			if eggs -o $o undelete "$n/x$n"; then exit 1; fi
		done`)
	out := l.ok(owner, "script -qec 'bash -e "+l.top+"/odd' /dev/null", `\[2J\\n`)
	if strings.ContainsAny(out, "\x1b\r") || strings.Contains(out, "\xff") {
		l.t.Errorf("printed %q", out)
	}
}

// checkpointsFillHome has the proportions of the installation guide.
func checkpointsFillHome(l login) {
	l = l.home(l.t, "/limited", "quota=10MiB", "stored=30MiB", "snapshot=7d")
	l.ok(owner, "mkdir run; for i in {1..100}; do dd if=/dev/zero of=run/ckpt bs=1M count=8 status=none || :; done",
		"quota exceeded")
	l.home(l.t, "/neighbour").ok(member, "head -c 8M /dev/zero >f")
	l.ok(owner, "head -c 8M /dev/zero | cmp - run/ckpt") // the fourth would not fit, so the third is not truncated
	l.await(`eggs du -s | grep -E ' 16 MiB +\.$'`)
	l.ok(owner, "eggs df", `DELETED.*\n.* \d\d MiB +quota of`)
	l.ok(owner, "eggs status", `of 30 MiB stored`, `run/ckpt: up to \d\d MiB in \d+ old versions, which expire from 2`)

	full := l.home(l.t, "/full", "quota=10MiB") // undelete stopped at the first file that did not fit
	full.ok(owner, "mkdir d; for i in 1 2; do head -c 4M /dev/urandom >d/f$i; done; echo >d/small; sleep 1; rm -r d")
	run(l.t, l.c, "policy", "set", full.path, "quota=1MiB")
	full.await("df --output=size . | grep -qw 1024") // a probe alone also fails while the removed files still count
	full.await("! head -c 2M /dev/zero >probe")
	full.ok(owner, "rm -f probe; if eggs undelete -r d; then exit 1; fi; test -s d/small",
		`d/f1: .*quota`, `d/f2: .*quota`)

	for _, files := range []string{"write-once", "changeable"} { // a restored file takes no further space
		l := l.home(l.t, "/restored-"+files, "stored=30MiB", "files="+files)
		l.ok(owner, "head -c 20M /dev/urandom >f; rm f; eggs undelete f")
		l.await(`eggs du -s | grep -E '^20 MiB .* 0 B '`)
	}
}

func publicPage(l login) {
	l.ok(owner, `mkdir -m 700 secret-dir; echo >secret-dir/f; cp /usr/bin/tee secret-tool
		! ./secret-tool -a secret-dir/f <<<more`)
	wait.Until(l.t, "the status with a key names both", func() bool {
		return regexp.MustCompile("secret-tool.*secret-dir").MatchString(run(l.t, l.c, "status"))
	})
	for route, count := range map[string]string{"/": "refused", "/api/status": "refused", "/api/node": `"refused"`} {
		answer, err := http.Get("http://" + l.c.Node(0).HTTP + route)
		require.NoError(l.t, err)
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		require.NoError(l.t, err)
		if strings.Contains(string(body), "secret") || !strings.Contains(string(body), count) {
			l.t.Errorf("%s has a user's names, or no count of refused writes", route)
		}
	}
}

func noUserPolicy(l login) {
	l = loginOf(l.t, l.c, binaries, "-o", "no_user_policy").home(l.t, l.path)
	l.refused(owner, "eggs policy set . files=changeable", "no_user_policy")
	l.ok(owner, "eggs policy get .", "files +write-once")
}

// statusInOutage has the user's home and working directory on the mount. There, bash would hang in a search of PATH.
func statusInOutage(l login) {
	n := l.c.Node(0)
	defer n.Resume()
	sh(l.t, `cd %s; export HOME=$PWD; kill -STOP %d; trap 'kill -CONT %[2]d' EXIT
		/usr/bin/env %s mkdir waits & /bin/sleep 3
		out=$(/usr/bin/env -u EGGS_SETTINGS -u XDG_CONFIG_HOME %[3]s timeout -s KILL 60 %s/eggs status)
		echo "$out"; kill -CONT %[2]d
		grep "mount %[5]s: waiting for the cluster.* waiting, since" <<<"$out"`, l.dir, n.PID(), owner, l.top, l.mount)
}
