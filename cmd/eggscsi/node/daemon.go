package node

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"eggsfs/cmd/eggscsi/mounter"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/eggs"
	"eggsfs/internal/machine"
	"eggsfs/internal/model/auth"
)

// attributes are the volumeAttributes of a PersistentVolume.
type attributes struct {
	volume   string // of a dynamic volume: the id of its root
	path     string // as the key sees it
	snapshot string
}

func parseAttributes(all map[string]string) (attributes, error) {
	a := attributes{path: "/"}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch value := all[name]; {
		case name == plugin.VolumeAttribute:
			a.volume = value
		case name == "path":
			if value == "" || slices.Contains(strings.Split(value, "/"), "..") || strings.ContainsRune(value, 0) {
				return a, invalid("the attribute path: %q is empty, or contains .. or NUL", value)
			}
			a.path = path.Join("/", value)
		case name == "snapshot": // a time would move when the daemon is replaced
			if err := eggs.CheckSnapshotName(value); err != nil {
				return a, invalid("the attribute snapshot: %v", err)
			}
			a.snapshot = value
		case strings.HasPrefix(name, "csi.storage.k8s.io/"), name == "storage.kubernetes.io/csiProvisionerIdentity":
		default:
			return a, invalid("the attribute %q is not supported: use path or snapshot", name)
		}
	}
	return a, nil
}

// daemonFor describes the daemon that serves a request.
func (s *Service) daemonFor(req *csi.NodePublishVolumeRequest, staging string, mount plugin.Mount) (
	mounter.Start, error,
) {
	a, err := parseAttributes(req.VolumeContext)
	if err != nil {
		return mounter.Start{}, err
	}
	holder, err := checkKey(req.Secrets, a)
	if err != nil {
		return mounter.Start{}, err
	}
	// A host has a daemon for each volume, so they must not each take a share of its memory.
	flags := []string{fmt.Sprint("--memory=", machine.LeastBufferBytes)}
	for _, option := range mount.Options {
		flags = append(flags, "--options="+option)
	}
	if a.snapshot != "" {
		flags = append(flags, "--snapshot="+a.snapshot)
	}
	if holder.Role == auth.Reader {
		flags = append(flags, "--read-only")
	}
	return mounter.Start{
		Path: staging, Volume: req.VolumeId, Program: s.Program, Source: s.Cluster + a.path, Flags: flags,
		Cache: mount.Cache, Key: req.Secrets[plugin.KeyField],
		// Running daemons keep this text through upgrades, so it must never change.
		Settings: fmt.Sprintf("{path=%q snapshot=%s options=%s role=%s volume=%s}", a.path, cmp.Or(a.snapshot, "-"),
			cmp.Or(strings.Join(mount.Options, ","), "-"), holder.Role, holder.Volume),
	}, nil
}

// checkKey refuses a key that would show a pod more than its volume. Its errors never quote the key.
func checkKey(secret map[string]string, a attributes) (auth.Identity, error) {
	key, err := keyIn(secret)
	if err != nil {
		return auth.Identity{}, err
	}
	holder := key.Holder()
	switch {
	case holder.Role == auth.Operator:
		return holder, invalid("the volume's Secret has the cluster key: use a key from " +
			"'eggs key make --role client NAME'")
	case a.volume != "" && a.volume != holder.Volume.String():
		return holder, invalid("the key %s in the volume's Secret is not confined to this volume", holder.Name)
	}
	return holder, nil
}

// keyIn parses the key in a volume's Secret. Its errors name the usual mistakes.
func keyIn(secret map[string]string) (*auth.Key, error) {
	text, present := secret[plugin.KeyField]
	switch {
	case len(secret) == 0:
		return nil, invalid("the volume has no nodePublishSecretRef, or its Secret has no field %q", plugin.KeyField)
	case !present: // kubectl names a field after its file
		return nil, invalid("the volume's Secret has no field %q, only %q: create it with --from-file=%[1]s=FILE",
			plugin.KeyField, slices.Sorted(maps.Keys(secret)))
	case text == "":
		return nil, invalid("the field %q of the volume's Secret is empty", plugin.KeyField)
	}
	key, err := auth.ParseKey([]byte(text))
	if err == nil {
		return key, nil
	}
	cause := "it must have the whole file, with its lines neither joined nor wrapped"
	decoded, _ := base64.StdEncoding.DecodeString(text) // ParseKey judges the result
	if _, err := auth.ParseKey(decoded); err == nil {
		cause = "it is encoded in base64 twice"
	}
	return nil, invalid("the field %q of the volume's Secret is not a key file: %s", plugin.KeyField, cause)
}
