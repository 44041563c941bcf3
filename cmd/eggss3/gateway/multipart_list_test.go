package gateway

import (
	"fmt"
	"slices"
	"testing"
	"uuid"

	"github.com/versity/versitygw/s3response"

	"eggsfs/internal/testing/require"
)

// TestUploadPages: pages of any size show each upload and each common prefix once, also while uploads end in between.
func TestUploadPages(t *testing.T) {
	var all []*upload
	for _, key := range []string{"a", "a", "a", "b/1", "b/1", "b/2", "b/c/3", "b0", "c"} {
		all = append(all, &upload{key: key, id: uuid.NewV7().String()})
	}
	for _, c := range []struct {
		prefix, delimiter string
		want              []string
	}{
		{"", "", []string{"a", "a", "a", "b/1", "b/1", "b/2", "b/c/3", "b0", "c"}},
		{"", "/", []string{"a", "a", "a", "b/", "b0", "c"}},
		{"b/", "/", []string{"b/1", "b/1", "b/2", "b/c/"}},
		{"b", "", []string{"b/1", "b/1", "b/2", "b/c/3", "b0"}},
		{"x", "/", nil},
	} {
		for size := 1; size <= 10; size++ {
			for _, ends := range []bool{false, true} {
				var got []string
				now := slices.Clone(all)
				key, id := "", ""
				for more := true; more; {
					out := s3response.ListMultipartUploadsResult{
						Prefix: c.prefix, Delimiter: c.delimiter, MaxUploads: size, KeyMarker: key, UploadIDMarker: id,
					}
					rest, err := uploadsAfter(now, key, id)
					require.NoError(t, err)
					showUploads(&out, rest)
					for _, u := range out.Uploads {
						got = append(got, u.Key)
					}
					for _, p := range out.CommonPrefixes {
						got = append(got, p.Prefix)
					}
					key, id, more = out.NextKeyMarker, out.NextUploadIDMarker, out.IsTruncated
					if ends {
						now = slices.DeleteFunc(now, func(u *upload) bool { return u.id == id })
					}
				}
				slices.Sort(got)
				if !slices.Equal(got, c.want) {
					t.Errorf("%+v, pages of %d: %q", c, size, got)
				}
			}
		}
	}
}

// TestUploadMarker: the id of an upload that no page can have ended with is refused.
func TestUploadMarker(t *testing.T) {
	all := []*upload{{key: "a", id: "1"}, {key: "b", id: "2"}, {key: "c", id: "3"}}
	for _, c := range []struct {
		key, id string
		want    int // uploads that follow; -1: refused
	}{
		{"", "nonsense", 3},
		{"a", "", 2},
		{"a", "1", 2},
		{"a", "2", 1},
		{"a", "3", -1},
		{"a", "nonsense", -1},
		{"a", uuid.NewV4().String(), -1},
		{"z", "", 0},
	} {
		got, err := uploadsAfter(all, c.key, c.id)
		if len(got) != max(c.want, 0) || (c.want < 0) != (codeOf(err) == "InvalidArgument") {
			t.Errorf("%s: %d, %v", fmt.Sprint(c), len(got), err)
		}
	}
}
