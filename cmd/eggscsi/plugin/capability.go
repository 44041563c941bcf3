package plugin

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/internal/settings/units"
)

// FSType is the only fsType that a volume may name.
const FSType = "eggsfs"

// Mount is what a volume capability asks for.
type Mount struct {
	Options   []string // of eggsfuse, sorted. All pods on a host share them.
	Cache     bool     // Options has a cache size
	ReadOnly  bool     // Options has ro, since runc may clear the flags of a bind mount
	Exclusive bool     // only one pod may use the volume
}

// mountOptions checks the value of each allowed option; nil means that it has none. The other options of eggsfuse would
// let a volume name paths or ports of the host, or run set-user-id programs.
var mountOptions = map[string]func(value string) error{
	"ro": nil, "noatime": nil, "soft": nil, "write_behind": nil, "no_links": nil, "local_locks": nil,
	"no_user_policy": nil, "cache_size": checkSize, "timeout": checkPositiveDuration,
	"dir_timeout": checkDuration, "file_timeout": checkDuration, "negative_timeout": checkDuration,
}

// ParseCapability fails with INVALID_ARGUMENT unless the driver supports everything in c.
func ParseCapability(c *csi.VolumeCapability) (Mount, error) {
	m, err := parseCapability(c)
	if err != nil {
		return Mount{}, status.Error(codes.InvalidArgument, err.Error())
	}
	return m, nil
}

func parseCapability(c *csi.VolumeCapability) (m Mount, err error) {
	switch fsType := c.GetMount().GetFsType(); {
	case c.GetBlock() != nil:
		return m, errors.New("block volumes are not supported: use volumeMode Filesystem")
	case c.GetMount() == nil:
		return m, errors.New("the volume capability is missing")
	case fsType != "" && fsType != FSType:
		return m, fmt.Errorf("fsType %q is not supported: omit it, or use %s", fsType, FSType)
	case c.GetMount().VolumeMountGroup != "":
		return m, errors.New("a volume mount group is not supported: use the parameters gid and mode")
	}
	options, err := parseOptions(c.GetMount().MountFlags)
	if err != nil {
		return m, err
	}
	_, m.ReadOnly = options["ro"]
	_, m.Cache = options["cache_size"]
	switch mode := c.GetAccessMode().GetMode(); mode {
	case csi.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY,
		csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY:
		m.ReadOnly, options["ro"] = true, "ro"
	case csi.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER:
		m.Exclusive = true
	case csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER, csi.VolumeCapability_AccessMode_SINGLE_NODE_MULTI_WRITER,
		csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER:
	default:
		return m, fmt.Errorf("the access mode %s is not supported", mode)
	}
	m.Options = slices.Sorted(maps.Values(options))
	return m, nil
}

// parseOptions returns the options by name. As in mount(8), one flag may hold several.
func parseOptions(flags []string) (map[string]string, error) {
	options := map[string]string{}
	for option := range strings.SplitSeq(strings.Join(flags, ","), ",") {
		name, value, hasValue := strings.Cut(option, "=")
		name, value = strings.ReplaceAll(strings.TrimSpace(name), "-", "_"), strings.TrimSpace(value)
		option = name
		if hasValue {
			option += "=" + value
		}
		check, allowed := mountOptions[name]
		switch earlier, repeated := options[name]; {
		case option == "":
			continue
		case name == "noexec":
			return nil, errors.New(`the mount option "noexec" is not supported: the container runtime may remove it`)
		case !allowed: // its value may be a secret
			return nil, fmt.Errorf("the mount option %q is not supported: use %s", name,
				strings.Join(slices.Sorted(maps.Keys(mountOptions)), ", "))
		case repeated && earlier != option:
			return nil, fmt.Errorf("the mount option %s has two values", name)
		case check == nil && hasValue:
			return nil, fmt.Errorf("the mount option %s takes no value", name)
		case check != nil:
			if err := check(value); err != nil {
				return nil, fmt.Errorf("the mount option %s: %w", name, err)
			}
		}
		options[name] = option
	}
	return options, nil
}

func checkSize(value string) error {
	n, err := units.ParseSize(value)
	if err == nil && (n == 0 || n > 1<<62) {
		return fmt.Errorf("%q is not a size from 1 B to 4 EiB", value)
	}
	return err
}

func checkDuration(value string) error {
	_, err := units.ParseDuration(units.WithSeconds(value))
	return err
}

func checkPositiveDuration(value string) error {
	d, err := units.ParseDuration(units.WithSeconds(value))
	if err == nil && d == 0 {
		return fmt.Errorf("%q is not a positive duration such as 30s", value)
	}
	return err
}
