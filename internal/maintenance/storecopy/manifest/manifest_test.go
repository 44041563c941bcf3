package manifest

import (
	"reflect"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memstore"
	"eggsfs/internal/testing/require"
)

// Stores keep these texts and keys for years, so they must stay readable.
func TestVersion1(t *testing.T) {
	ctx, store, sum := t.Context(), memstore.New(), strings.Repeat("ab", 32)
	w := NewWriter(store, nil)
	part := w.queue([]byte(`{"mode":16832,"policies":"AQ==","effective":"Ag==","volume":true}
{"path":"a%0A%25%FF","mode":41471,"uid":1,"gid":2,"mtime":3,"xattrs":[{"name":"user.x","value":"AA=="}],` +
		`"target":"t","device":4,"inode":"5","linked":true,"size":1,"sha256":"` + sum +
		`","place":"next","run":"R","problem":"p","outdated":true}` + "\n"))
	known := w.queue([]byte(`{"version":1,"parts":[{"sum":"` + part + `","first":"","entries":2,"objects":1,"bytes":1}]}`))
	newer := w.queue([]byte(`{"version":2}`))
	require.NoError(t, w.flush(ctx))
	if _, err := Open(ctx, store, newer); eggs.KindOf(err) != eggs.Version {
		t.Errorf("version 2: %v", err)
	}
	parts, err := Open(ctx, store, known)
	require.NoError(t, err)
	var got []Entry
	for e, err := range parts.Entries(ctx, store) {
		require.NoError(t, err)
		got = append(got, *e)
	}
	want := []Entry{{Mode: 0o40700, Policies: []byte{1}, Effective: []byte{2}, Volume: true}, {
		Path: "a\n%\xff", Mode: 0o120777, UID: 1, GID: 2, Mtime: 3, Xattrs: []Xattr{{"user.x", []byte{0}}}, Target: "t",
		Device: 4, Inode: 5, Linked: true, Content: Content{1, sum, Next, "R"}, Problem: "p", Outdated: true,
	}}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
	keys := []string{"tree/a␊%\xff.rclonelink", "next/a␊%\xff.rclonelink", "other/" + sumOf([]byte("R/a\n%\xff"))}
	if !reflect.DeepEqual(got[1].Keys(), keys) {
		t.Errorf("got %q, want %q", got[1].Keys(), keys)
	}
}
