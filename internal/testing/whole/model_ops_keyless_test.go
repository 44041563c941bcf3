package whole

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/past"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/internal/mount/selfservice"
)

// A mount tells root without a key the old versions that a key lists, whichever feature has left them.
// The planner of undelete finds each of them.
func init() {
	features = append(features, feature{
		check: checkKeylessHistory, operations: []operation{{name: "plan-undelete", do: (*model).planUndelete}},
	})
}

// planUndelete previews the restore of an old version by its time, and that of the last event in its directory. Both
// choose only versions that the model retains, and the second replaces nothing.
func (m *model) planUndelete() {
	want, ok := m.someVersion(isPast)
	if !ok || !strings.HasPrefix(want.path, "/") { // the versions of a linked file belong to its anchor
		return
	}
	m.note("%s (%v)", want.path, want.id)
	m.touched = []string{}
	tree := m.client.VersionTree()
	dir, name := m.split(want.path)
	versions, err := tree.Dir(dir).Versions(m.ctx, name)
	m.must(err)
	i := slices.IndexFunc(versions, func(v undelete.Version) bool {
		return v.Target == want.id && v.State != history.Elsewhere && v.From < v.To
	})
	if i < 0 { // a link has no time of its own if its file has changed since
		return
	}
	var chosen []eggs.InodeID
	o := undelete.Options{At: undelete.InstantOf(versions[i]), As: "planned", DryRun: true}
	o.Each = func(x undelete.Outcome) { chosen = append(chosen, x.Version.Target) }
	_, err = undelete.Restore(m.ctx, tree, want.path, o)
	if err != nil || !slices.Equal(chosen, []eggs.InodeID{want.id}) {
		m.failf("undelete would restore %v: %v", chosen, err)
	}
	o = undelete.Options{Recursive: true, Replace: true, DryRun: true}
	o.Each = func(x undelete.Outcome) {
		isCurrent := func(v version) bool { return v.current && v.path == x.Path }
		if x.Err == nil && len(m.all(isCurrent)) > 0 {
			m.failf("undelete -r would replace %s", x.Path)
		}
	}
	_, err = undelete.Restore(m.ctx, tree, path.Dir(want.path), o)
	m.must(err)
}

type oldVersion struct {
	name, state string
	target      eggs.InodeID
	to          eggs.Time
}

func oldVersionOf(v history.Item) oldVersion {
	return oldVersion{string(v.Name), v.State, v.Target, v.To}
}

func checkKeylessHistory(m *model) {
	for _, dir := range modelDirs {
		id := m.dirs[dir]
		want, got := historyWithKey(m, id), historyWithoutKey(m, id)
		// A collector or a job may have run in between.
		if !slices.Equal(got, want) && slices.Equal(historyWithKey(m, id), want) {
			m.failf("the history of %s is %v without a key, and %v with one", dir, got, want)
		}
	}
}

func historyWithKey(m *model, dir eggs.InodeID) (all []oldVersion) {
	_, err := m.client.VersionTree().Dir(dir).History(m.ctx, func(versions []undelete.Version) error {
		for _, v := range versions {
			all = append(all, oldVersionOf(v.Item))
		}
		return nil
	})
	m.must(err)
	return all
}

func historyWithoutKey(m *model, dir eggs.InodeID) (all []oldVersion) {
	s := selfservice.New(m.client, past.NewChecker(m.client, eggs.Root, false))
	for cursor := ""; ; {
		answer, err := s.Get(m.ctx, selfservice.Question{Dir: dir}, mountctl.HistoryAttr+"."+cursor)
		m.must(err)
		page := answer.(mountctl.Page[json.RawMessage])
		for _, text := range page.Items {
			var v history.Item
			m.must(json.Unmarshal(text, &v))
			all = append(all, oldVersionOf(v))
		}
		if cursor = page.Next; cursor == "" {
			return all
		}
	}
}
