package gateway

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// GetObject counts as a read, also of an empty object. HeadObject does not, even if it computes an MD5.
func TestReadTimes(t *testing.T) {
	s := newStore(t)
	m := mount{s, s.w.Client()}
	old := eggs.Time(1e9)
	for key, contents := range map[string]string{"full": "x", "empty": "", "head": "x"} {
		s.writeOnMount(key, contents, nil)
		_, err := m.client.SetAttr(bg, m.attr(s.bucket, key).ID, client.SetAttr{Atime: &old})
		require.NoError(t, err)
	}
	s.headOf("head", "")
	s.holds("full", "x")
	s.holds("empty", "")
	isRead := func(key string) bool { return m.attr(s.bucket, key).Atime != old }
	wait.Until(t, "the reads are recorded", func() bool { return isRead("full") && isRead("empty") })
	if isRead("head") {
		t.Error("HeadObject has advanced the access time")
	}
}
