package plugin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

func capability(mode csi.VolumeCapability_AccessMode_Mode, fsType string, flags ...string) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{
			Mount: &csi.VolumeCapability_MountVolume{FsType: fsType, MountFlags: flags},
		},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode},
	}
}

// TestParseCapability: equal options have one spelling, since the mounter compares them. A refusal names its cause.
func TestParseCapability(t *testing.T) {
	const many = csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
	for c, want := range map[*csi.VolumeCapability]string{
		capability(many, ""): "{[] false false false}",
		capability(many, "eggsfs", "write-behind, ro", "", "write_behind"):        "{[ro write_behind] false true false}",
		capability(many, "", "timeout=5", "cache_size = 1GiB"):                    "{[cache_size=1GiB timeout=5] true",
		capability(csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY, ""):    "{[ro] false true false}",
		capability(csi.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER, ""): "{[] false false true}",
		capability(csi.VolumeCapability_AccessMode_MULTI_NODE_SINGLE_WRITER, ""):  "MULTI_NODE_SINGLE_WRITER is not",
		capability(many, "ext4"):                                                              `fsType "ext4"`,
		capability(many, "", "soft,key_file=/etc/secret"):                                     `option "key_file" is not supported`,
		capability(many, "", "noexec"):                                                        "runtime may remove it",
		capability(many, "", "ro=false"):                                                      "ro takes no value",
		capability(many, "", "cache_size"):                                                    "cache_size: \"\" is not a size",
		capability(many, "", "timeout=0"):                                                     "not a positive duration",
		capability(many, "", "dir_timeout=-1s"):                                               "not a duration",
		capability(many, "", "timeout=1s", "timeout=2s"):                                      "timeout has two values",
		{AccessType: &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}}}: "block volumes",
		nil: "missing",
	} {
		m, err := ParseCapability(c)
		if got := fmt.Sprint(m, err); !strings.Contains(got, want) || (err == nil) != (want[0] == '{') {
			t.Errorf("%v: got %s, want %s", c, got, want)
		}
	}
}
