package gateway

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3err"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// numbered returns about so many bytes, of which no two parts are equal.
func numbered(bytes int, word string) string {
	var b strings.Builder
	for i := 0; b.Len() < bytes; i++ {
		fmt.Fprintln(&b, word, i)
	}
	return b.String()
}

// requestsOf returns how many queries and block reads a function causes.
func (s *store) requestsOf(f func()) int {
	count := func() (n int) {
		for _, d := range s.w.Disks() {
			n += d.Gets()
		}
		return n + s.w.Count(wire.MethodShardQuery)
	}
	before := count()
	f()
	return count() - before
}

// TestCachedContent: a repeated get of an object or a range needs no node, and has the same bytes. It follows another
// gateway's overwrite and deletion at once.
func TestCachedContent(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newBubbleStore(t, seed.Get(t))
		other := &store{TB: t, Gateway: gatewayTo(s.w, "/"), ctx: s.ctx}
		holds := func(content string) {
			t.Helper()
			s.holds("table", content)
			for _, r := range [][2]int{{len(content) - 8, len(content)}, {1000, 2<<20 + 7}, {1 << 20, 2 << 20}} {
				in := s3.GetObjectInput{Key: new("table"), Range: new(fmt.Sprintf("bytes=%d-%d", r[0], r[1]-1))}
				got, _, err := s.get(in)
				if require.NoError(t, err); got != content[r[0]:r[1]] {
					t.Errorf("the range %v has other bytes", r)
				}
			}
		}
		for _, word := range []string{"old", "new"} {
			content := numbered(3<<20, word)
			other.put("table", content)
			if n := s.requestsOf(func() { holds(content) }); n == 0 {
				t.Error("the first gets took no request")
			}
			holds(content) // the directory may not have been leased yet
			if n := s.requestsOf(func() { holds(content) }); n != 0 {
				t.Errorf("repeated gets took %d requests", n)
			}
		}
		other.deleteAll([]string{"table"})
		_, _, err := s.get(s3.GetObjectInput{Key: new("table")})
		wantCode(t, err, s3err.ErrNoSuchKey)
	})
}

// TestDeleteObjectsSharesCommits: plain objects of one directory are deleted in a few commits.
func TestDeleteObjectsSharesCommits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newBubbleStore(t, seed.Get(t))
		keys := make([]string, 300)
		for i := range keys {
			keys[i] = fmt.Sprint(i)
			s.put(keys[i], "x")
		}
		s.put("kept", "x")
		before := s.w.Count(wire.MethodShard)
		s.deleteAll(append(keys, "missing"))
		if n := s.w.Count(wire.MethodShard) - before; n > 5 || s.tree() != "kept" {
			t.Errorf("%d commits have left %q", n, s.tree())
		}
	})
}
