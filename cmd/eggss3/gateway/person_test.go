package gateway

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/users"
	"eggsfs/internal/testing/require"
)

// TestExpiryAsUser: the rule of a team's leader deleted a member's private files. It stops when she has left.
func TestExpiryAsUser(t *testing.T) {
	s := newStore(t)
	require.NoError(t, s.users.Add(bg, users.User{
		Access: "lead", Secret: "a secret", Login: "lead", UID: 1, GID: 1, UIDGiven: new(true), Groups: []uint32{1},
	}))
	require.NoError(t, s.ChangeBucketOwner(bg, "bkt", "lead"))
	for name, mode := range map[string]uint32{"open": 0o777, "private": 0o700, "read-only": 0o755, "sticky": 0o1777} {
		dir, err := s.c.Mkdir(bg, s.bucket, name, client.CreateOptions{Mode: mode, UID: 2})
		require.NoError(t, errors.Join(err, s.c.writeSmall(bg, dir.ID, "f", client.CreateOptions{Mode: 0o666, UID: 2}, nil, nil)))
	}
	exist := func(want map[string]bool) {
		t.Helper()
		for name, exists := range want {
			if _, err := s.c.Walk(bg, "/bkt/"+name); (err == nil) != exists {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	rules := s.setRules(afterADay)
	s.expireIn(3, rules)
	exist(map[string]bool{"open/f": false, "private/f": true, "read-only/f": true, "sticky/f": true})

	_, _, err := s.RemoveAccount(bg, "lead")
	require.NoError(t, err)
	err = s.Lifecycles().applyAt(bg, client.Entry{Name: "bkt", Target: s.bucket}, rules, time.Now().AddDate(0, 0, 9))
	if err == nil {
		t.Error("the rules of a removed account are applied")
	}
	exist(map[string]bool{"private/f": true})
}

// TestNamesOfLostAccess: what user remove and bucket chown --none print.
func TestNamesOfLostAccess(t *testing.T) {
	u, as := withAccounts(t)
	makeBucket(t, u.Gateway, "own", as["ben"].by)
	u.mkdirOf("team", 1, 5, 0o2770)
	u.must(errors.Join(u.ChangeBucketOwner(bg, "team", "ann"), u.PutBucketPolicy(bg, "team", []byte(`{"Statement": [{
		"Effect": "Allow", "Principal": ["ben", "fixed"], "Action": "s3:GetObject", "Resource": "arn:aws:s3:::team/*"}]}`))))
	if got := fmt.Sprint(u.RemoveAccount(bg, "ben")); got != "[own] [team] <nil>" {
		t.Errorf("ben's buckets: %s", got)
	}
	if got := fmt.Sprint(u.DisownBucket(bg, "team")); got != "[ann fixed] <nil>" {
		t.Errorf("these lose access: %s", got)
	}
}

// TestReleasedPrivateFiles: an ACL for one colleague opened a file to all accounts, and old versions stayed readable
// after their file had become private.
func TestReleasedPrivateFiles(t *testing.T) {
	u, as := withAccounts(t)
	team := u.mkdirOf("bkt", 1, 5, 0o2770)
	u.must(errors.Join(u.ChangeBucketOwner(bg, "bkt", "ann"), u.PutBucketVersioning(bg, "bkt", "Enabled")))
	write := func(name string, mode uint32, x map[string][]byte) {
		u.must(u.c.writeSmall(bg, team, name, client.CreateOptions{Mode: mode, UID: 1}, nil, x))
	}
	read := func(by, key string, version *string) error {
		_, err := u.GetObject(as[by], &s3.GetObjectInput{Bucket: new("bkt"), Key: &key, VersionId: version})
		return err
	}
	write("for-ben", 0o660, map[string][]byte{client.AccessACL: aclFor(6, 2)})
	write("for-another", 0o660, map[string][]byte{client.AccessACL: aclFor(6, 3)})
	u.must(read("ben", "for-ben", nil))
	wantRefusal(t, read("ben", "for-another", nil), "AccessDenied", "Only its owner")

	old, err := u.PutObject(as["ann"], putting("closed", "old"))
	u.must(errors.Join(err, read("ben", "closed", &old.VersionID)))
	write("closed", 0o600, nil)
	wantRefusal(t, read("ben", "closed", &old.VersionID), "AccessDenied", "Only its owner")
	u.must(read("ann", "closed", &old.VersionID))
}
