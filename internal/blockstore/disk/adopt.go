package disk

import (
	"strconv"
	"strings"

	"eggsfs/eggs"
)

const ancestorName = "ancestor"

// adopt gives a disk of another cluster to o.Cluster, if o.Adopt agrees, and returns its identity. The identity file is
// replaced atomically, so after a crash the disk belongs to one of the two clusters.
func (f *Dir) adopt(id Identity, o Options) (Identity, error) {
	if o.Adopt == nil || o.Want != 0 || o.Cluster == 0 || id.Cluster == 0 || id.Cluster == o.Cluster {
		return id, nil
	}
	ok, err := o.Adopt(id)
	if former := id; !ok && err == nil {
		if former.Cluster = f.ancestor(); former.Cluster != 0 {
			ok, err = o.Adopt(former)
		}
	}
	if !ok || err != nil {
		return id, err
	}
	if err := f.emptyTemps(); err != nil {
		return id, err
	}
	id.Cluster = o.Cluster
	return id, f.WriteFile(identityName, id.text())
}

// ancestor returns the first cluster from which the disk's cluster descends, or 0 if none is recorded.
func (f *Dir) ancestor() eggs.ClusterID {
	text, err := f.ReadFile(ancestorName, maxIdentity)
	if err != nil {
		return 0
	}
	id, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 16, 64) // 0 for other text
	return eggs.ClusterID(id)
}

// recordAncestor lets another restore of the same cluster adopt the disk. A disk that is full or read-only is served
// nevertheless, and the next Open tries again.
func (f *Dir) recordAncestor(id eggs.ClusterID) {
	if id != 0 && f.ancestor() != id {
		_ = f.WriteFile(ancestorName, []byte(id.String()+"\n"))
	}
}
