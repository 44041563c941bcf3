package users

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestIDsOf: the answer of the machine counts once the last one has expired. Its failure is no denial.
func TestIDsOf(t *testing.T) {
	if loginTime+lookupLimit >= time.Minute {
		t.Error("a change must take effect within a minute")
	}
	dir, s, anna := t.TempDir(), &Store{}, &User{Access: "anna", Login: "anna", UID: 7}
	t.Setenv("PATH", dir)
	for _, x := range []struct {
		script string
		groups []uint32
		kind   eggs.Kind
	}{
		{script: `[ $1 = -u ] && echo 7 || echo 8 9`, groups: []uint32{8, 9}},
		{script: `[ $1 = -u ] && echo 7 || echo 8`, groups: []uint32{8}},
		{script: `echo 70`, kind: eggs.Permission},
		{script: `echo "id: 'anna': no such user" >&2; exit 1`, kind: eggs.Permission},
		{script: `echo "id: 'anna': no such user: Connection refused" >&2; exit 1`, kind: eggs.Unavailable},
		{script: `echo 7; [ $1 = -u ]`, kind: eggs.Unavailable},
		{script: `true`, kind: eggs.Unavailable},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "id"), []byte("#!/bin/sh\n"+x.script), 0o755))
		if l, ok := s.logins.Load("anna"); ok {
			if left := time.Until(l.(*login).until); left > loginTime {
				t.Errorf("the answer is kept for %v", left)
			}
			l.(*login).until = time.Time{}
		}
		ids, err := s.IDsOf(anna)
		if (err == nil) != (x.groups != nil) || err != nil && eggs.KindOf(err) != x.kind || !slices.Equal(ids.Groups, x.groups) {
			t.Errorf("%s: %v, %v; want %v, %v", x.script, ids, err, x.groups, x.kind)
		}
	}
	anna.Groups = []uint32{5}
	if ids, err := s.IDsOf(anna); err != nil || !slices.Equal(ids.Groups, anna.Groups) {
		t.Errorf("with stored groups: %v, %v", ids, err)
	}
}
