package disk

// adopt gives a disk of another cluster to o.Cluster, if o.Adopt agrees, and returns its identity. The identity file is
// replaced atomically, so after a crash the disk belongs to one of the two clusters.
func (f *Dir) adopt(id Identity, o Options) (Identity, error) {
	if o.Adopt == nil || o.Want != 0 || o.Cluster == 0 || id.Cluster == 0 || id.Cluster == o.Cluster {
		return id, nil
	}
	if ok, err := o.Adopt(id); !ok || err != nil {
		return id, err
	}
	if err := f.emptyTemps(); err != nil {
		return id, err
	}
	id.Cluster = o.Cluster
	return id, f.WriteFile(identityName, id.text())
}
