package node

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"eggsfs/cdc"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// sysfsWith returns the root of a sysfs in which a directory is on a drive.
func sysfsWith(t *testing.T, dir, drive string) string {
	var st unix.Stat_t
	require.NoError(t, unix.Stat(dir, &st))
	root := t.TempDir()
	require.NoError(t, errors.Join(os.MkdirAll(root+"/sys/dev/block", 0o755), os.Mkdir(root+"/"+drive, 0o755),
		os.Symlink(root+"/"+drive, fmt.Sprintf("%s/sys/dev/block/%d:%d", root, unix.Major(st.Dev), unix.Minor(st.Dev)))))
	return root
}

// TestMissingDiskKeepsItsDrive: after a restart, a disk that was not mounted had the system's drive as its device.
func TestMissingDiskKeepsItsDrive(t *testing.T) {
	dir := t.TempDir()
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: dir + "/a"}}}
	usedDataDir(t, cfg)
	require.NoError(t, errors.Join(os.Rename(dir+"/a", dir+"/away"), os.Mkdir(dir+"/a", 0o755)))
	n := withDisks(t, cfg)
	facts := &wire.Facts{Disks: []*wire.DiskFact{
		{Id: n.blocks.Disks()[0].Id, Node: uint64(n.id), Path: dir + "/a", Drive: "sdc"},
	}}
	look := func(drive string) (*wire.DiskStatus, *wire.PutDisk) {
		n.disks.drives.root = sysfsWith(t, dir, drive)
		d := n.blocks.Disks()[0]
		n.disks.drives.fill(d, n.blocks, facts)
		return d, diskChange(facts, n.id, d)
	}
	if d, put := look("system"); d.Drive != "sdc" || d.Device != "" || put != nil {
		t.Errorf("while missing: %v, recording %v", d, put)
	}
	require.NoError(t, errors.Join(os.Remove(dir+"/a"), os.Rename(dir+"/away", dir+"/a"), n.disks.openLate(t.Context())))
	_, put := look("sdd")
	if put.GetMask() != diskLabelsMask || put.Disk.Drive != "sdd" {
		t.Fatalf("back under another name: recording %v", put)
	}
	facts.Disks[0] = put.Disk
	if d, put := look("successor"); d.Drive != "sdd" || put != nil {
		t.Errorf("after the drive has left sysfs: %v, recording %v", d, put)
	}
}

// TestFactText: a label that the coordinator refused would keep its node from becoming ready.
func TestFactText(t *testing.T) {
	if got := factText("\xff" + strings.Repeat("é", 200)); len(got) > cdc.MaxLabel || !utf8.ValidString(got) {
		t.Errorf("%q has %d bytes", got, len(got))
	}
}
