package controller

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/dustin/go-humanize"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/internal/model/policytags"
	"eggsfs/wire"
)

const (
	// defaultCapacity is the quota in bytes for a request without a size. Kubernetes always gives one.
	defaultCapacity = 1 << 30
	// maxCapacity is the largest quota in bytes, as for `eggs policy set`.
	maxCapacity = 1 << 62
	// sidecarPrefix starts the parameters that the sidecars add with --extra-create-metadata.
	sidecarPrefix = "csi.storage.k8s.io/"
)

// request is what a record keeps of a CreateVolume call.
type request struct {
	Name           string            `json:"name"`
	Claim          string            `json:"claim,omitempty"` // NAMESPACE/NAME, for administrators
	Capacity       int64             `json:"capacity_bytes"`
	Parameters     map[string]string `json:"parameters,omitempty"`
	SourceVolume   string            `json:"source_volume,omitempty"`
	SourceSnapshot string            `json:"source_snapshot,omitempty"`
}

// settings are the parameters of a StorageClass.
type settings struct {
	policies *wire.Policies
	root     client.CreateOptions
	given    client.SetAttr // the attributes of root that are not defaults
}

func invalid(format string, a ...any) error {
	return status.Errorf(codes.InvalidArgument, format, a...)
}

// parseRequest checks all that needs no cluster.
func parseRequest(req *csi.CreateVolumeRequest) (r request, err error) {
	source := req.VolumeContentSource
	r = request{
		Name: req.Name, Parameters: ownParameters(req.Parameters),
		SourceVolume: source.GetVolume().GetVolumeId(), SourceSnapshot: source.GetSnapshot().GetSnapshotId(),
	}
	if claim := req.Parameters[sidecarPrefix+"pvc/name"]; claim != "" {
		r.Claim = req.Parameters[sidecarPrefix+"pvc/namespace"] + "/" + claim
	}
	switch {
	case req.Name == "":
		return r, invalid("the name is missing")
	case len(req.MutableParameters) > 0:
		return r, invalid("a VolumeAttributesClass is not supported")
	case source != nil && r.SourceVolume == "" && r.SourceSnapshot == "":
		return r, invalid("the source has no id")
	}
	if err := checkCapabilities(req.VolumeCapabilities); err != nil {
		return r, err
	}
	if r.Capacity, err = capacityOf(req.CapacityRange); err != nil {
		return r, err
	}
	s, err := r.settings()
	if err != nil {
		return r, err
	}
	return r, checkStored(r.Capacity, s.policies)
}

// ownParameters returns the parameters that are not from a sidecar.
func ownParameters(all map[string]string) map[string]string {
	own := maps.Clone(all)
	maps.DeleteFunc(own, func(name, _ string) bool { return strings.HasPrefix(name, sidecarPrefix) })
	return own
}

func checkCapabilities(capabilities []*csi.VolumeCapability) error {
	if len(capabilities) == 0 {
		return invalid("the volume capabilities are missing")
	}
	for _, c := range capabilities {
		if _, err := plugin.ParseCapability(c); err != nil {
			return err
		}
	}
	return nil
}

// capacityOf chooses a quota in a range, which may be nil.
func capacityOf(r *csi.CapacityRange) (int64, error) {
	required, limit := r.GetRequiredBytes(), r.GetLimitBytes()
	switch {
	case required < 0 || limit < 0 || limit != 0 && limit < required:
		return 0, invalid("the capacity range from %d to %d bytes is empty or negative", required, limit)
	case required > maxCapacity:
		return 0, status.Errorf(codes.OutOfRange, "the capacity is at most %s", humanize.IBytes(maxCapacity))
	}
	return cmp.Or(required, min(cmp.Or(limit, defaultCapacity), defaultCapacity)), nil
}

// checkStored refuses a capacity that the volume could never use.
func checkStored(capacity int64, p *wire.Policies) error {
	if stored := p.GetStored().GetMaxBytes(); stored != 0 && uint64(capacity) > stored {
		return status.Errorf(codes.OutOfRange, "the capacity of %s exceeds the limit stored=%s",
			humanize.IBytes(uint64(capacity)), humanize.IBytes(stored))
	}
	return nil
}

// settings parses the parameters.
func (r *request) settings() (settings, error) {
	// Most programs in containers expect to modify their files, and to write as any user.
	tags, s := []string{"files=changeable"}, settings{root: client.CreateOptions{Mode: 0o777, NoInherit: true}}
	for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		var err error
		switch value := strings.TrimSpace(r.Parameters[name]); name {
		case "files", "snapshot", "span", "stored":
			if value == "inherit" && name == "files" {
				tags = tags[1:]
			}
			tags = append(tags, name+"="+value)
		case "uid":
			s.root.UID, err = parseOwner(value)
			s.given.UID = new(s.root.UID)
		case "gid":
			s.root.GID, err = parseOwner(value)
			s.given.GID = new(s.root.GID)
		case "mode":
			s.root.Mode, err = parseMode(value)
			s.given.Mode = new(s.root.Mode)
		default:
			err = errors.New("it is not supported: use files, snapshot, span, stored, uid, gid or mode")
		}
		if err != nil {
			return s, invalid("the parameter %q: %v", name, err)
		}
	}
	policies, _, limits, err := policytags.Parse(tags)
	if err != nil {
		return s, invalid("the parameter %s", strings.TrimPrefix(err.Error(), "policy: "))
	}
	quota := &wire.QuotaPolicy{MaxBytes: uint64(r.Capacity)}
	policies.Quota = cmp.Or(limits.Over(quota), quota)
	s.policies = policies
	return s, nil
}

func parseOwner(value string) (uint32, error) {
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil || n == 1<<32-1 {
		return 0, fmt.Errorf("%q is not a numeric id", value)
	}
	return uint32(n), nil
}

func parseMode(value string) (uint32, error) {
	n, err := strconv.ParseUint(value, 8, 12)
	if err != nil {
		return 0, fmt.Errorf("%q is not an octal mode such as 2770", value)
	}
	return uint32(n), nil
}

// checkSame fails with ALREADY_EXISTS unless the volume that was created for r satisfies a later request.
func (r *request) checkSame(later request, capacity *csi.CapacityRange) error {
	difference := ""
	switch limit := capacity.GetLimitBytes(); {
	case r.Name != later.Name:
		difference = "name"
	case r.Capacity < capacity.GetRequiredBytes() || limit != 0 && r.Capacity > limit:
		difference = "capacity"
	case !maps.Equal(r.Parameters, later.Parameters):
		difference = "set of parameters"
	case r.SourceVolume != later.SourceVolume || r.SourceSnapshot != later.SourceSnapshot:
		difference = "source"
	default:
		return nil
	}
	return status.Errorf(codes.AlreadyExists, "it exists with another %s", difference)
}
