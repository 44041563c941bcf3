package whole

import (
	"errors"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
)

// pastDir is a directory at a time.
type pastDir struct {
	dir eggs.InodeID
	at  eggs.Time
}

// listPast returns the names that the directories list at the last instant of each old version.
func (m *model) listPast() map[pastDir][]string {
	listed := map[pastDir][]string{}
	m.eachName(func(dir eggs.InodeID, _ string, versions []client.Version) {
		for _, v := range versions {
			if v.To == 0 || dir.IsAnchor() {
				continue
			}
			d := pastDir{dir, v.To - 1}
			if names, ok := m.listAt(d); ok {
				listed[d] = names
			}
		}
	})
	return listed
}

// listAt returns false if the time is refused.
func (m *model) listAt(d pastDir) (names []string, ok bool) {
	for e, err := range client.Entries(m.ctx, m.client.At(d.at), d.dir) {
		if errors.As(err, new(history.IncompleteError)) {
			return nil, false
		}
		m.must(err)
		names = append(names, e.Name)
	}
	return names, true
}

// checkCompleteOrRefused follows a purge, and compares with the result of listPast before it.
func (m *model) checkCompleteOrRefused(before map[pastDir][]string) {
	for d, was := range before {
		if is, ok := m.listAt(d); ok && !slices.Equal(is, was) {
			m.holds("a past time is complete, or refused", fmt.Errorf("%v at %v had %q, and has %q", d.dir, d.at, was, is))
		}
	}
}
