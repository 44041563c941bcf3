package main

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// installUnits writes the units, enabled, into a directory, with what the generator makes of the settings.
func installUnits(t *testing.T, settings map[string]string) (dir string) {
	dir, etc := t.TempDir(), t.TempDir()
	self, err := os.Executable()
	bin := t.TempDir()
	for _, program := range []string{"eggs", "eggsnode", "eggsfuse", "eggss3"} {
		err = errors.Join(err, os.Symlink(self, filepath.Join(bin, program)))
	}
	for _, unit := range []string{
		"eggsnode.service", "eggsfuse@.service", "eggss3.service", "eggs-mirror@.service", "eggs-alert.service",
		"eggs-alert.timer", "eggs-fsck.service", "eggs-fsck.timer", "eggsfuse-export@.service",
	} {
		b, readErr := os.ReadFile("../../packaging/" + unit)
		text := strings.ReplaceAll(string(b), "@BIN@", bin)
		_, target, _ := strings.Cut(text, "\nWantedBy=")
		wants := filepath.Join(dir, strings.TrimSpace(target)+".wants")
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(dir, unit), []byte(text), 0o644),
			os.MkdirAll(wants, 0o755),
			os.Symlink("../"+unit, filepath.Join(wants, strings.Replace(unit, "@", "@mnt-eggs", 1))))
	}
	for name, text := range settings {
		err = errors.Join(err, os.WriteFile(filepath.Join(etc, name), []byte(text), 0o644))
	}
	require.NoError(t, err)
	generator := exec.Command("../../packaging/eggsfs-generator", dir, dir, dir)
	generator.Env = append(os.Environ(), "EGGSFS_SETTINGS="+etc, "EGGSFS_BIN="+bin, asNode+"=1")
	if out, err := generator.CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("the generator: %v\n%s", err, out)
	}
	return dir
}

// loadUnits has systemd verify the units in dir, together with those of a boot. It returns a function that gives the
// values of a unit's property.
func loadUnits(t *testing.T, dir string) func(unit, property string) []string {
	verify := exec.Command("systemd-analyze", "--man=no", "verify", "multi-user.target", "remote-fs.target",
		"eggsnode.service", "eggss3.service", "eggsfuse@mnt-eggs.service", "eggs-mirror@mnt-eggs.service",
		"eggs-alert.service", "eggs-alert.timer", "eggs-fsck.service", "eggs-fsck.timer", "eggsfuse-export@mnt-eggs.service")
	verify.Env = append(os.Environ(), "SYSTEMD_UNIT_PATH="+dir+":", "SYSTEMD_LOG_LEVEL=debug") // debug dumps the units
	var log bytes.Buffer
	verify.Stderr = &log
	out, err := verify.Output()
	complaint := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(dir) + `\S*:\d+: .*|^.*ordering cycle.*`).Find(log.Bytes())
	if err != nil || complaint != nil {
		t.Fatalf("systemd-analyze verify: %v: %s", err, complaint)
	}
	return func(unit, property string) (values []string) {
		_, dump, _ := strings.Cut(string(out), "-> Unit "+unit+":")
		dump, _, _ = strings.Cut(dump, "-> Unit ")
		for _, m := range regexp.MustCompile(`(?m)^\s+`+property+`: (.*?)(?: \(.*)?$`).FindAllStringSubmatch(dump, -1) {
			values = append(values, m[1])
		}
		return values
	}
}

// TestUnitOrder: a node without a majority never finishes its start, which once blocked logins and the end of the boot.
// And the node once started before its disks were mounted.
func TestUnitOrder(t *testing.T) {
	needs.Programs(t, "systemd-analyze")
	get := loadUnits(t, installUnits(t, map[string]string{
		"eggsnode.yaml": "#data: /old\ndata: '/srv/my eggs' # an SSD\ndisk:\n  - /mnt/d-1/blocks,class=hdd\n  - \"/mnt/d2\"\n" +
			"key-file: /other/key\n",
		"eggss3.yaml": "key-file: /srv/s3/client.key\n",
	}))
	for _, unit := range []string{"eggsnode.service", "eggss3.service", "eggsfuse@mnt-eggs.service"} {
		waiting := slices.DeleteFunc(get(unit, "Before"), func(u string) bool { return strings.HasPrefix(u, "eggs") })
		if !slices.Equal(waiting, []string{"shutdown.target"}) {
			t.Errorf("%s is ordered before %q, want only shutdown.target", unit, waiting)
		}
	}
	for _, c := range []struct {
		unit, property, value string
		want                  bool
	}{
		{"eggsnode.service", "WantedBy", "multi-user.target", true},
		{"eggsnode.service", "After", "basic.target", true},
		{"eggsnode.service", "RequiresMountsFor", "/srv/my eggs", true},
		{"eggsnode.service", "RequiresMountsFor", "/old", false},
		{"eggsnode.service", "After", `mnt-d\x2d1.mount`, true},
		{"eggsnode.service", "After", "mnt-d2.mount", true},
		{"eggsnode.service", "Requires", "mnt-d2.mount", false}, // a failed disk must not keep the node down
		{"eggsnode.service", "After", "other.mount", false},
		{"eggsfuse@mnt-eggs.service", "After", "eggsnode.service", true}, // so it stops first
		{"eggsfuse-export@mnt-eggs.service", "Before", "nfs-server.service", true},
		{"eggs-mirror@mnt-eggs.service", "After", "eggsnode.service", true},
		{"eggs-mirror@mnt-eggs.service", "Type", "exec", true}, // so the boot does not wait for a cluster
		{"eggsnode.service", "Wants", "eggs-fsck.timer", true},
		{"eggs-fsck.timer", "Triggers", "eggs-fsck.service", true},
		{"eggs-alert.timer", "Triggers", "eggs-alert.service", true},
		{"eggs-alert.service", "After", "eggsnode.service", false}, // it must report a node that can't start
		{"eggs-alert.service", "KillMode", "process", true},        // mail is delivered in the background
		{"eggss3.service", "ReadWritePaths", "-/etc/eggsfs -/srv/s3", true},
	} {
		if got := get(c.unit, c.property); slices.Contains(got, c.value) != c.want {
			t.Errorf("%s has %s=%q; want %q among them: %v", c.unit, c.property, got, c.value, c.want)
		}
	}
}

// TestGeneratorReadsDisksAsTheNode: the generator had a YAML parser of its own, which missed notations that the node
// accepts. The node then started before the mount, and formatted a new disk on the root file system.
func TestGeneratorReadsDisksAsTheNode(t *testing.T) {
	needs.Programs(t, "systemd-analyze")
	for _, yaml := range []string{
		"disk:\n  - path: /mnt/d1\n    class: hdd\n  - path: /mnt/d2/\n",
		"disk: [{path: /mnt/d1}, {path: /mnt/d2}]",
		"disk: /mnt/d1 /mnt/d2",
		"Disk: /mnt/d1:/mnt/d2",
		utf16Of("disk: [/mnt/d1, mnt/d2]"),
	} {
		dir := installUnits(t, map[string]string{"eggsnode.yaml": yaml})
		b, err := os.ReadFile(filepath.Join(dir, "eggsnode.service.d/50-eggsfs.conf"))
		require.NoError(t, err)
		const want = "After=mnt-d1.mount\nAfter=mnt.mount\nAfter=mnt-d2.mount\nAfter=mnt.mount\n"
		if _, got, _ := strings.Cut(string(b), "[Unit]\n"); got != want {
			t.Errorf("for %q the generator writes\n%swant\n%s", yaml, got, want)
		}
	}
}
