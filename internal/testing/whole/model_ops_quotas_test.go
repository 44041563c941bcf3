package whole

import (
	"errors"
	"path"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Quotas, and the usage that they limit.
func init() {
	features = append(features, feature{
		operations: []operation{{name: "quota", do: (*model).setQuota}},
		check:      (*model).checkUsage,
	})
}

func (m *model) usage(dir string) (bytes int64) {
	for _, v := range m.all(func(v version) bool { return v.current && v.within(dir) }) {
		bytes += v.weight()
	}
	return bytes
}

func (m *model) setQuota() {
	dir, limit := pick(m, modelDirs), int64(0)
	if m.rng.IntN(4) > 0 {
		limit = m.usage(dir) + 1 + m.rng.Int64N(500_000)
	}
	m.note("%s may have %d bytes", dir, limit)
	m.touched = []string{}
	if m.volumeOf(dir) == 0 { // a volume counts shared blocks once, and only every 10 s
		m.meetStoredLimit(dir)
	}
	m.must(m.client.SetPolicy(m.ctx, m.dirs[dir], &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: uint64(limit)}}, 0))
	m.quotas[dir] = limit
	time.Sleep(client.PolicyKeep)
}

// meetStoredLimit has a limit stored refuse a symlink that exceeds it by a byte or more, and lifts the limit.
func (m *model) meetStoredLimit(dir string) {
	set := func(limit int64) {
		m.must(m.client.SetPolicy(m.ctx, m.dirs[dir], &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: uint64(limit)}}, 0))
	}
	set(m.usage(dir) + 1)
	if _, err := m.client.Symlink(m.ctx, m.dirs[dir], "beyond", "xx", client.CreateOptions{}); !errors.Is(err, eggs.Quota) {
		m.failf("a symlink beyond the limit stored of %s: %v", dir, err)
	}
	set(0)
}

// admitted reports whether an operation that gives a name a file with so many further bytes has succeeded. It must fail
// if, and only if, that exceeds the quota.
func (m *model) admitted(err error, p string, added int64) bool {
	m.t.Helper()
	dir := path.Dir(p)
	growth := added - m.at(p).weight()
	exceeds := m.quotas[dir] > 0 && growth > 0 && m.usage(dir)+growth > m.quotas[dir]
	switch {
	case exceeds && err == nil:
		m.failf("%s has %d bytes and a quota of %d, and got %d more", dir, m.usage(dir), m.quotas[dir], growth)
	case exceeds && errors.Is(err, eggs.Quota):
		m.note("refused: %v", err)
		return false
	}
	m.must(err)
	return true
}

func (m *model) checkUsage() {
	for _, dir := range modelDirs {
		a, err := m.client.Stat(m.ctx, m.dirs[dir])
		if m.must(err); a.Usage.Bytes != m.usage(dir) {
			m.failf("%s counts %d bytes, and has %d", dir, a.Usage.Bytes, m.usage(dir))
		}
		m.checkRetained(dir)
	}
}

// checkRetained waits until a directory counts at least its old versions that share nothing, and at most all that
// the model has.
func (m *model) checkRetained(dir string) {
	var least, most int64
	for _, v := range m.all(func(v version) bool { return !v.current }) {
		relatives := m.all(func(o version) bool { return o.family == v.family || o.path == v.path })
		if v.within(dir) && v.anchor == 0 && len(relatives) == 1 {
			least += int64(len(v.data))
		}
		most += int64(len(v.data))
	}
	for start := time.Now(); ; time.Sleep(time.Second) {
		a, err := m.client.Stat(m.ctx, m.dirs[dir])
		m.must(err)
		if least <= a.Retained && a.Retained <= most {
			return
		}
		if time.Since(start) > time.Minute {
			m.failf("%s counts %d retained bytes, and has %d to %d", dir, a.Retained, least, most)
		}
	}
}
