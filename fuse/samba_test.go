//go:build programs

package fuse

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// sambaGlobals keep smbd on a loopback port and in a private directory, without NetBIOS, DNS, RPC or printing.
const sambaGlobals = `[global]
server role = standalone server
interfaces = 127.0.0.1
bind interfaces only = yes
smb ports = %[1]s
disable netbios = yes
dns proxy = no
multicast dns register = no
name resolve order = host
rpc start on demand helpers = no
load printers = no
printcap name = /dev/null
disable spoolss = yes
usershare path =
private dir = %[2]s
binddns dir = %[2]s
lock directory = %[2]s
state directory = %[2]s
cache directory = %[2]s
pid directory = %[2]s
ncalrpc dir = %[2]s/rpc
winbindd socket directory = %[2]s/winbindd
log file = %[2]s/log.smbd
`

// TestSamba: SMB clients use the first mount through smbd, with the share that the guide recommends. The scripts in
// testdata/samba check the results on the second mount.
func TestSamba(t *testing.T) {
	scripts, err := filepath.Abs("testdata/samba")
	if err != nil {
		t.Fatal(err)
	}
	for _, policy := range []string{"write-once", "changeable"} {
		t.Run(policy, func(t *testing.T) {
			r := newTestMount(t)
			r.allowChanges(policy == "changeable")
			full := memcluster.Mkdir(t, r.api, r.root, "full")
			quota := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1 << 20}}
			r.ok(r.api.SetPolicy(t.Context(), full, quota, 0))
			r.sh("chmod 777 . full; chmod 755 ..")
			t.Setenv("POLICY", policy)
			t.Setenv("TMP", t.TempDir())
			startSamba(r)
			r.sh(fmt.Sprintf("LC_ALL=C.UTF-8 bash -eE %s/smbclient.sh", scripts))
			r.sh(fmt.Sprintf("/usr/bin/python3 %s/handles.py", scripts))
			if policy == "write-once" {
				overwriteBesideReaders(r, `smbclient -s $CONF -p $PORT -U $SMB_USER //127.0.0.1/$SHARE -c "put $TMP/new f"`, true)
			}
		})
	}
}

// startSamba exports the first mount until the test ends. It sets $CONF, $PORT, $SHARE, $SMB_USER and $PASSWD.
func startSamba(r *testMount) {
	needs.Programs(r.T, "smbd")
	addr, release, err := ports.Reserve()
	r.ok(err)
	r.Cleanup(release)
	_, port, err := net.SplitHostPort(addr)
	r.ok(err)
	state := r.TempDir()
	conf := filepath.Join(state, "smb.conf")
	name, share := shareOfGuide(r)
	r.ok(os.WriteFile(conf, []byte(fmt.Sprintf(sambaGlobals, port, state)+share), 0o644))
	// The user exists on every Debian system. Only the private directory gets its password.
	for name, v := range map[string]string{
		"CONF": conf, "PORT": port, "SHARE": name, "SMB_USER": "daemon", "PASSWD": "secret",
	} {
		r.Setenv(name, v)
	}
	r.sh(`printf '%s\n' $PASSWD $PASSWD | pdbedit -s $CONF -a -t -u $SMB_USER`)

	smbd := keepOffMount(exec.Command("smbd", "--foreground", "--no-process-group", "-s", conf, "-l", state))
	smbd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // it signals its process group when it exits
	_, err = smbd.StdinPipe()                              // it exits when that is closed, also if this process dies
	r.ok(err)
	r.ok(smbd.Start())
	r.Cleanup(func() {
		r.ok(syscall.Kill(-smbd.Process.Pid, syscall.SIGKILL))
		_ = smbd.Wait()
		r.eventually("smbd has left the mount", func() bool { return !groupIsRunning(smbd.Process.Pid) })
		if log, _ := os.ReadFile(filepath.Join(state, "log.smbd")); r.Failed() {
			r.Logf("the log of smbd:\n%s", log)
		}
	})
	wait.NoError(r, "smbd listens", func() error {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			err = c.Close()
		}
		return err
	})
}

// shareOfGuide returns the name and the section of the guide's share, with the first mount as its path.
func shareOfGuide(r *testMount) (name, section string) {
	guide, err := os.ReadFile("../docs/guide/samba.md")
	r.ok(err)
	m := regexp.MustCompile("(?s)```ini\n\\[(\\w+)\\]\npath = \\S+\n(.*?)```").FindStringSubmatch(string(guide))
	if m == nil || strings.Contains(m[2], "\n[") {
		r.Fatal("the guide has no block with a single share that begins with its path")
	}
	return m[1], fmt.Sprintf("[%s]\npath = %s\n%s", m[1], r.dir, m[2])
}

// groupIsRunning reports whether a process group has a member that is not a zombie.
func groupIsRunning(group int) bool {
	member := regexp.MustCompile(fmt.Sprintf(`\) [^Z] \d+ %d `, group))
	all, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range all {
		if stat, _ := os.ReadFile(path); member.Match(stat) {
			return true
		}
	}
	return false
}
