package whole

import (
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
)

// Object locks and the deletion of single versions, as the S3 gateway does them.
func init() {
	features = append(features, feature{
		operations: []operation{
			{name: "object-lock", do: (*model).toggleHold},
			{name: "delete-version", do: (*model).deleteVersion},
		},
		release: func(m *model) {
			for _, v := range m.all(func(v version) bool { return v.held }) {
				m.setHold(v, false)
			}
		},
	})
}

// edgeOf returns the edge that owns a version.
func (m *model) edgeOf(v version) history.Edge {
	dir, name := m.split(v.path)
	edges, err := history.Of(m.client).Edges(m.ctx, dir, name, 0)
	m.must(err)
	i := slices.IndexFunc(edges, func(e history.Edge) bool { return e.Target == v.id && (e.Owned || e.Current) })
	if i < 0 {
		m.failf("no edge of %s owns %v", v.path, v.id)
	}
	return edges[i]
}

func (m *model) setHold(v version, held bool) {
	m.note("%s (%v) has a legal hold: %t", v.path, v.id, held)
	m.must(history.Of(m.client).SetObjectLock(m.ctx, m.edgeOf(v), eggs.ObjectLock{LegalHold: held}, !held))
	v.held = held
	m.versions[v.id] = v
}

func (m *model) toggleHold() {
	if v, ok := m.someVersion(func(v version) bool { return v.anchor == 0 }); ok {
		m.touched = []string{}
		m.setHold(v, !v.held)
	}
}

func (m *model) deleteVersion() {
	if v, ok := m.someVersion(hasPath); ok {
		m.touched = []string{}
		m.destroy(v)
	}
}

// destroy deletes a version for good, unless it has a legal hold or a snapshot retains it.
func (m *model) destroy(v version) {
	m.note("%s (%v) is deleted", v.path, v.id)
	m.awaitDrops(func(x version) bool { return x.id == v.id })
	err := history.Of(m.client).DeleteVersion(m.ctx, m.edgeOf(v), history.Conditions{})
	if isProtected(v) {
		if !errors.Is(err, eggs.Permission) {
			m.failf("%s (%v) has a legal hold (%t) or is in the snapshots %q, and its deletion returned %v",
				v.path, v.id, v.held, v.snapshots, err)
		}
		return
	}
	m.must(err)
	delete(m.versions, v.id)
}
