package whole

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// The policy shards=per-subdirectory, on the root. A seed that enables it has it from the start, so modelDirs are homes
// in different shards, and the directories that other operations make follow their home.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "homes", by: operator, notIn: append([]uint64{erasedVersionSeed}, flashSeeds...), do: (*model).useHome},
	}})
}

func (m *model) setHomes(on bool) {
	m.must(m.client.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Shards: &wire.ShardsPolicy{PerSubdirectory: on}}, 0))
	time.Sleep(client.PolicyKeep)
}

// useHome makes two levels of directories in a home, and removes them. Whatever has happened, the policy still holds.
func (m *model) useHome() {
	home := pick(m, modelDirs)
	if m.volumeOf(home) != 0 { // it inherits no policy
		return
	}
	if m.rng.IntN(3) == 0 {
		m.setHomes(false)
		m.meanwhile()
		m.setHomes(true)
	}
	parent := m.dirs[home]
	for _, name := range []string{"env", "lib"} {
		a, err := m.client.Mkdir(m.ctx, parent, name, client.CreateOptions{Mode: 0o755})
		if m.must(err); a.ID.Shard() != m.dirs[home].Shard() {
			m.failf("%s of %s is in shard %d, and its home in %d", name, home, a.ID.Shard(), m.dirs[home].Shard())
		}
		defer func(parent eggs.InodeID) { m.must(m.client.Rmdir(m.ctx, parent, name)) }(parent)
		parent = a.ID
	}
}
