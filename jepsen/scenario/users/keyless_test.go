package users

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
)

func newLogin(t *testing.T) scenario.Login {
	needs.Root(t)
	needs.Programs(t, "setpriv", "unshare")
	return scenario.LoginOf(t, scenario.Start(t, 1, "--reserve", "1MiB"), scenario.Binaries(),
		"--cross-volumes", "--block-tls", "on")
}

func TestUsersWithoutKey(t *testing.T) {
	l := newLogin(t)
	for _, part := range []struct {
		name string
		test func(scenario.Login)
	}{
		{"guide", usersGuide},
		{"guide-with-key", func(l scenario.Login) { usersGuide(l.WithKey()) }},
		{"relative", relativePathsWithKey},
		{"hidden", hiddenEntries},
		{"expired", expiredTime},
		{"same", sameWithAndWithoutKey},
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
		t.Run(part.name, func(t *testing.T) { part.test(l.Home(t, "/"+part.name)) })
	}
}

// usersGuide runs each command of the users' page, and checks its effect.
func usersGuide(l scenario.Login) {
	needs.Programs(l.T, "git")
	scenario.Run(l.T, l.Cluster, "policy", "set", l.Path, "quota=10MiB")
	then := strings.TrimSpace(l.OK(scenario.Owner, `mkdir -p work results/sub; echo 1 >work/log; echo r >results/sub/r
		echo pdf >report.pdf; echo old >notes; date -u +%FT%T.%NZ; echo new >notes; rm -r report.pdf results`))
	l.Refused(scenario.Owner, "echo 2 >>work/log")
	l.Refused(scenario.Owner, `bash -c 'exec >out.dat; echo half; kill -9 $$'`)
	l.Await("eggs snapshots out.dat | grep unfinished; eggs du -s . | grep '^6 B'")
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
	if l.KeyFile != "" {
		prefix += "export EGGS_CLUSTER=" + l.Cluster.Node(0).Addr + "; "
		effects["eggs status"] = [2]string{"", `(?s)healthy.*lost on the mounts.*out.dat`}
	}
	page, err := os.ReadFile("../../../docs/guide/using.md")
	require.NoError(l.T, err)
	for _, m := range regexp.MustCompile(`(?m)^    (\S.*?) *(#.*)?$`).FindAllStringSubmatch(string(page), -1) {
		effect, known := effects[m[1]]
		if !known {
			l.T.Errorf("the test does not know the effect of %q", m[1])
		}
		delete(effects, m[1])
		l.OK(scenario.Owner, prefix+strings.ReplaceAll(m[1], "3h", then)+"\n"+effect[0], effect[1])
	}
	if len(effects) > 0 {
		l.T.Errorf("not on the page: %q", effects)
	}
	if l.KeyFile != "" {
		return
	}
	for _, command := range []string{"ls /", "policy set . quota=none", "policy set . files=99", "status --exit-code"} {
		l.Refused(scenario.Owner, "eggs "+command, "for administrators", "Without a key")
	}
	l.Refused(scenario.Owner, "eggs --cluster 127.0.0.1:1 status", "needs a key")
	l.Refused(scenario.Owner, "EGGS_KEY_FILE=/mistyped eggs df", "there is no key file /mistyped")
	l.Refused(scenario.Owner, "eggs du /", "not on a mount")
}

// sameJSONWithKey: only the paths differ.
func sameJSONWithKey(l scenario.Login) {
	scenario.Run(l.T, l.Cluster, "policy", "set", l.Path, "quota=10MiB")
	l.OK(scenario.Owner, "mkdir d gone; echo 1 >d/f; echo 22 >d/f; echo 3 >gone/g; echo 4 >h; mv h d/i; rm -r gone")
	l.Await("eggs du -s | grep '^5 B'")
	varying := regexp.MustCompile(`,\s*"(snapshot_path|free_bytes)": [^,\n]*`)
	parse := func(text string) (v any) {
		require.NoError(l.T, json.Unmarshal([]byte(varying.ReplaceAllString(text, "")), &v))
		return v
	}
	for _, command := range []string{
		"du %s", "du %s/d/f", "df %s", "policy get %s/d", "snapshots %s", "snapshots %s/d/f", "snapshots %s/gone",
		"snapshots --who %s/gone/g", "undelete -n -r %s/gone",
	} {
		var got, want, again string
		wait.Until(l.T, "the usage has settled", func() bool {
			keyed := strings.Fields("-o json " + fmt.Sprintf(command, l.Path))
			want = scenario.Run(l.T, l.Cluster, keyed...)
			got = l.OK(scenario.Owner, "eggs 2>/dev/null -o json "+fmt.Sprintf(command, l.Dir))
			again = scenario.Run(l.T, l.Cluster, keyed...)
			return reflect.DeepEqual(parse(want), parse(again))
		})
		if !reflect.DeepEqual(parse(strings.ReplaceAll(got, l.Mount, "")), parse(want)) {
			l.T.Errorf("%s without a key:\n%s\nwith one:\n%s", command, got, want)
		}
	}
}

func undeleteWithoutKey(l scenario.Login) {
	const list = `find t -printf '%p %M %u %g %l\n' -type f -printf '%p %T@\n' -exec cksum {} + | sort`
	for _, files := range []string{"write-once", "changeable"} {
		l := l.Home(l.T, l.Path+"/"+files)
		l.OK(scenario.Owner, "eggs policy set . files="+files)
		before := l.OK(scenario.Owner, `mkdir -p t/a/b t/empty; echo >t/junk; rm t/junk; sleep 1.1
			head -c 3M /dev/urandom >t/a/big; echo 1 >t/a/b/f; chmod 400 t/a/b/f; chmod 750 t/a; ln -s a/big t/symlink
			echo 2 >t/x; ln t/x t/a/link; echo 3 >t/y; mv t/y t/a/moved; mkfifo t/fifo; : >t/zero; `+list)
		l.OK(scenario.Owner, "rm -rf t; eggs undelete -n -r t; test ! -e t")
		for _, removal := range []string{":", ":", "rm -rf t/*"} { // the second has nothing left to do
			l.OK(scenario.Owner, removal+"; eggs undelete -r t")
			if after := l.OK(scenario.Owner, list); after != before {
				l.T.Errorf("%s: restored\n%s\nof\n%s", files, after, before)
			}
		}

		l.OK(scenario.Owner, "mkdir d; echo old >d/f; echo old >d/g; touch -d @1 d/f; rm -r d")
		l.OK(scenario.Owner, "mkdir d; echo new >d/f; touch -d @1 d/f; echo old >h; echo new >h; chmod 600 h")
		l.Refused(scenario.Owner, "eggs undelete -r d", "d/f: file exists: give --as NAME or --replace")
		l.Refused(scenario.Owner, "eggs undelete h", "file exists")
		l.OK(scenario.Owner, "cat d/f d/g h; ls -A d", "^new\nold\nnew\nf\ng\n$")
		l.OK(scenario.Owner, "eggs undelete --replace h; cat h; stat -c %a h", "\nold\n600\n$")
		// The journal of a committed transaction must not come back, nor the rest of a failed restore.
		const commit = "echo >db/d-journal; unlink db/d-journal; "
		l.OK(scenario.Owner, "mkdir db; echo >db/d; echo >db/notes; rm db/notes; "+commit+
			"echo >db/.notes.46QWDZMRX3AF; unlink db/.notes.*; ln -s db via; eggs undelete -r via", "lists 1 more event")
		l.OK(scenario.Owner, "ls -A db", "^d\nnotes\n$")
		l.OK(scenario.Owner, commit+"echo >db/d-wal; rm db/*; rmdir db; eggs undelete -r db &>/dev/null; ls -A db",
			"^d\nd-wal\nnotes\n$")
		l.Refused(scenario.Owner, "eggs undelete never", "no version is kept")
	}
}

// oddNames: no name reaches the terminal as control characters, and each is restored exactly.
func oddNames(l scenario.Login) {
	needs.Programs(l.T, "script")
	scenario.Sh(l.T, "cat >%s/odd <<'END'\n%s\nEND", l.Top, `stty -onlcr
		n=$'\e[2J\n\xff\r'; mkdir "$n"; echo 1 >"$n/$n"; if { echo >>"$n/$n"; } 2>/dev/null; then exit 1; fi; rm "$n/$n"
		for o in table json; do
			eggs -o $o du; eggs -o $o df "$n"; eggs -o $o snapshots "$n"; eggs -o $o snapshots --who "$n"
			eggs -o $o status; eggs -o $o undelete -r "$n"; rm "$n/$n"
			if eggs -o $o undelete "$n/x$n"; then exit 1; fi
		done`)
	out := l.OK(scenario.Owner, "script -qec 'bash -e "+l.Top+"/odd' /dev/null", `\[2J\\n`)
	if strings.ContainsAny(out, "\x1b\r") || strings.Contains(out, "\xff") {
		l.T.Errorf("printed %q", out)
	}
}

// checkpointsFillHome has the proportions of the installation guide.
func checkpointsFillHome(l scenario.Login) {
	l = l.Home(l.T, "/limited", "quota=10MiB", "stored=30MiB", "snapshot=7d")
	l.OK(scenario.Owner,
		"mkdir run; for i in {1..100}; do yes | head -c 8M >run/ckpt || :; done",
		"quota exceeded")
	l.Home(l.T, "/neighbour").OK(scenario.Member, "head -c 8M /dev/zero >f")
	// The fourth would not fit, so the third is not truncated.
	l.OK(scenario.Owner, "yes | head -c 8M | cmp - run/ckpt")
	l.Await(`eggs du -s | grep -E ' 16 MiB +\.$'`)
	l.OK(scenario.Owner, "eggs df", `DELETED.*\n.* \d\d MiB +quota of`)
	l.OK(scenario.Owner, "eggs status", `of 30 MiB stored`,
		`run/ckpt: up to \d\d MiB in \d+ old versions, which expire from 2`)

	full := l.Home(l.T, "/full", "quota=10MiB") // undelete stopped at the first file that did not fit
	full.OK(scenario.Owner,
		"mkdir d; for i in 1 2; do head -c 4M /dev/urandom >d/f$i; done; echo >d/small; sleep 1; rm -r d")
	scenario.Run(l.T, l.Cluster, "policy", "set", full.Path, "quota=1MiB")
	full.Await("df --output=size . | grep -qw 1024") // a probe alone also fails while the removed files still count
	full.Await("! head -c 2M /dev/zero >probe")
	full.OK(scenario.Owner, "rm -f probe; if eggs undelete -r d; then exit 1; fi; test -s d/small",
		`d/f1: .*quota`, `d/f2: .*quota`)

	for _, files := range []string{"write-once", "changeable"} { // a restored file takes no further space
		l := l.Home(l.T, "/restored-"+files, "stored=30MiB", "files="+files)
		l.OK(scenario.Owner, "head -c 20M /dev/urandom >f; rm f; eggs undelete f")
		l.Await(`eggs du -s | grep -E '^20 MiB .* 0 B '`)
	}
}

func publicPage(l scenario.Login) {
	l.OK(scenario.Owner, `mkdir -m 700 secret-dir; echo >secret-dir/f; cp /usr/bin/tee secret-tool
		! ./secret-tool -a secret-dir/f <<<more`)
	wait.Until(l.T, "the status with a key names both", func() bool {
		return regexp.MustCompile("secret-tool.*secret-dir").MatchString(scenario.Run(l.T, l.Cluster, "status"))
	})
	for route, count := range map[string]string{"/": "refused", "/api/status": "refused", "/api/node": `"refused"`} {
		answer, err := http.Get("http://" + l.Cluster.Node(0).HTTP + route)
		require.NoError(l.T, err)
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		require.NoError(l.T, err)
		if strings.Contains(string(body), "secret") || !strings.Contains(string(body), count) {
			l.T.Errorf("%s has a user's names, or no count of refused writes", route)
		}
	}
}

func noUserPolicy(l scenario.Login) {
	l = scenario.LoginOf(l.T, l.Cluster, scenario.Binaries(), "-o", "no_user_policy").Home(l.T, l.Path)
	l.Refused(scenario.Owner, "eggs policy set . files=changeable", "no_user_policy")
	l.OK(scenario.Owner, "eggs policy get .", "files +write-once")
}

// statusInOutage has the user's home and working directory on the mount. There, bash would hang in a search of PATH.
func statusInOutage(l scenario.Login) {
	n := l.Cluster.Node(0)
	defer n.Resume()
	scenario.Sh(l.T, `cd %s; export HOME=$PWD; kill -STOP %d; trap 'kill -CONT %[2]d' EXIT
		/usr/bin/env %s mkdir waits & /bin/sleep 3
		out=$(/usr/bin/env -u EGGS_SETTINGS -u XDG_CONFIG_HOME %[3]s timeout -s KILL 60 %s/eggs status)
		echo "$out"; kill -CONT %[2]d
		grep "mount %[5]s: waiting for the cluster.* waiting, since" <<<"$out"`, l.Dir, n.PID(),
		scenario.Owner, l.Top, l.Mount)
}
