package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// readOptions reads a list of options as a new mount does.
func readOptions(list string) error {
	_, err := settingsOf(list)
	return err
}

func settingsOf(list string) (*settings, error) {
	s := &settings{}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.addFlags(f)
	if err := f.Parse([]string{"-o", list, "host", "/m"}); err != nil {
		return nil, err
	}
	return s, s.read(f, f.Args())
}

// An option that cannot have its effect is refused by an error that names it.
func TestOptionsWithoutEffectAreRefused(t *testing.T) {
	for list, named := range map[string]string{
		"export=": "--export", "export=t,write_behind": "--write-behind", "export=t,soft": "soft",
		"export=t,snapshot=3h": "--snapshot", "export=t,attr_timeout=1": "--file-timeout",
		"export=t,negative_timeout=1": "--negative-timeout", "export=t,dir_timeout=1": "--dir-timeout",
		"nouser_xattr": "nouser_xattr", "strictatime": "strictatime", "mand": "mand",
		"iversion": "iversion", "uid=5": "uid=5", "gid=5": "gid=5", "umask=022": "umask", "allow_root": "allow_root",
		"subtype=other": "subtype", "max_read=4096": "max_read", "blksize=512": "blksize", "rootmode=100000": "rootmode",
		"user_id=54321": "user_id", "group_id=54321": "group_id",
		"hard,timeout=5": "-o hard", "timeout=0": "--timeout",
		"sync,write_behind": "-o sync", "write_behind,dirsync": "dirsync",
		"attr_timeout=0,entry_timeout=5": "entry_timeout",
		"read_ahead=0":                   "read-ahead", "max_background=0": "max-background", "file_memory=0": "file-memory",
		"memory=0": "--memory", "spill_max=0": "spill-max",
		"spill_dir=/nowhere": "spill-dir", "spill_dir=/dev/null": "spill-dir",
	} {
		if err := readOptions(list); err == nil || !strings.Contains(err.Error(), named) {
			t.Errorf("-o %s: %v, want an error that names %s", list, err, named)
		}
	}
}

// A mount waits without limit, unless it is given a timeout. Mounting has a limit in any case.
func TestTimeoutOptions(t *testing.T) {
	world := memcluster.New(t, memcluster.Config{})
	defer func(old func(context.Context, client.Config) (client.API, error)) { connect = old }(connect)
	for list, want := range map[string]time.Duration{
		"defaults": client.NoTimeout, "hard": client.NoTimeout, "soft,hard": client.NoTimeout,
		"soft": 30 * time.Second, "hard,soft": 30 * time.Second, "timeout=5m": 5 * time.Minute,
		"timeout=7,soft": 7 * time.Second, "soft,timeout=7": 7 * time.Second,
	} {
		s, err := settingsOf(list)
		must(t, err)
		connect = func(ctx context.Context, c client.Config) (client.API, error) {
			deadline, _ := ctx.Deadline()
			if c.Timeout != want || deadline.IsZero() || time.Until(deadline) > min(want, 5*time.Minute) {
				t.Errorf("-o %s: timeout %v, mounting until %v; want %v", list, c.Timeout, deadline, want)
			}
			return world.Client(), nil
		}
		_, err = s.reach()
		must(t, err)
	}
}

func TestHarmlessOptionsAreAccepted(t *testing.T) {
	for _, list := range []string{
		"defaults,noauto,user,_netdev,nofail,x-systemd.automount,comment=a",
		"noatime,nodiratime,relatime,lazytime,async,noacl,user_xattr,default_permissions,nonempty,big_writes",
		"acl", // documented by a release
		"sync,dirsync", "sync,async,write_behind", "attr_timeout=5,entry_timeout=5s",
		fmt.Sprintf("user_id=%d,group_id=%d,max_read=1048576,subtype=eggsfs", os.Geteuid(), os.Getegid()),
	} {
		if err := readOptions(list); err != nil {
			t.Errorf("-o %s: %v", list, err)
		}
	}
}

// Flags that can only be judged when the daemon starts are refused then, and nothing is mounted.
func TestFlagsWithoutEffectAreRefused(t *testing.T) {
	needs.Mount(t)
	dir := t.TempDir()
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	for _, c := range []struct{ program, args, named string }{
		{"eggsfuse", "--pprof 127.0.0.1:none", "--pprof"},
		{"eggsfuse", "--allow-other=false", "--allow-other"},
		{"mount.eggs", "-N /proc/self/ns/mnt", "-N"},
	} {
		code, out := eggsfuse(t, "memory", c.program, append([]string{"host", dir}, strings.Fields(c.args)...)...)
		if _, ok := mounted(dir); ok || code == exitOK || !strings.Contains(out, c.named) {
			t.Errorf("%s %s: mounted %v, exit code %d, %q", c.program, c.args, ok, code, out)
		}
	}
}

// mountWith mounts with a list of options until the test ends.
func mountWith(t *testing.T, list string) (dir string) {
	t.Helper()
	needs.Mount(t)
	dir = t.TempDir()
	if code, out := eggsfuse(t, "memory", "mount.eggs", "host", dir, "-o", list); code != exitOK {
		t.Fatalf("-o %s: exit code %d, %q", list, code, out)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// A remount has its effect or is refused. It may repeat the options of the mount, as mount(8) does with those of fstab.
func TestRemountEffects(t *testing.T) {
	log := "log_file=" + filepath.Join(t.TempDir(), "log")
	plain := mountWith(t, "dir_timeout=5,sync,fsname=shown,"+log)
	behind, snapshot := mountWith(t, "write_behind"), mountWith(t, "snapshot=1h")
	for _, c := range []struct{ dir, list, refused, shown string }{
		{plain, "ro,dir_timeout=5s,allow_other,fsname=shown," + log, "", "shown ro,sync,nosuid,"},
		{plain, "rw,allow_suid,async,memory=96MiB", "", "shown rw,nodev,"},
		{plain, "read_only", "", "shown ro,nodev,"},
		{plain, "rw,dir_timeout=9", "dir-timeout", "shown ro,"},
		{plain, "write_behind", "write-behind", "shown ro,"},
		{plain, "user_id=5", "user_id", "shown ro,"},
		{plain, "fsname=other", "fsname", "shown ro,"},
		{plain, "hard", "", "shown ro,"},
		{plain, "soft", "timeout", "shown ro,"},
		{behind, "sync", "sync", "host rw,nosuid,"},
		{snapshot, "rw", "snapshot", "host ro,"},
	} {
		code, out := eggsfuse(t, "memory", "mount.eggs", "host", c.dir, "-o", "remount,"+c.list)
		if (code == exitOK) != (c.refused == "") || !strings.Contains(out, c.refused) {
			t.Errorf("remount,%s: exit code %d, %q; want %q refused", c.list, code, out, c.refused)
		}
		if how, _ := mounted(c.dir); !strings.HasPrefix(how, c.shown) {
			t.Errorf("remount,%s: mounted as %q, want %q", c.list, how, c.shown)
		}
	}
}
