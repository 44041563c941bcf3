package gateway

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const (
	afterADay  = "<Expiration><Days>1</Days></Expiration>"
	longAgo    = "<Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration>"
	abortInTwo = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation>" +
		"</AbortIncompleteMultipartUpload>"
)

// setRules gives the bucket enabled rules, and returns their file.
func (s *store) setRules(rules ...string) eggs.InodeID {
	s.Helper()
	text := ""
	for _, r := range rules {
		text += "<Rule><Status>Enabled</Status>" + r + "</Rule>"
	}
	c, err := lifecycle.Parse([]byte("<LifecycleConfiguration>" + text + "</LifecycleConfiguration>"))
	require.NoError(s, err)
	require.NoError(s, s.Lifecycles().Put(s.ctx, "bkt", c))
	e, err := s.Lifecycles().file(bg, s.bucket)
	require.NoError(s, err)
	return e.Target
}

// expireIn applies the rules of a file as if some days had passed.
func (s *store) expireIn(days int, file eggs.InodeID) {
	s.Helper()
	bucket := client.Entry{Name: "bkt", Target: s.bucket}
	require.NoError(s, s.Lifecycles().applyAt(bg, bucket, file, time.Now().AddDate(0, 0, days)))
}

func (s *store) wantTree(want string) {
	s.Helper()
	if got := s.tree(); got != want {
		s.Errorf("the bucket has %q, want %q", got, want)
	}
}

// TestExpiry: rules delete what they select, over several pages, with the directories that this leaves empty.
func TestExpiry(t *testing.T) {
	s := newStore(t)
	_, err := s.c.SetAttr(bg, s.bucket, client.SetAttr{UID: new(uint32(7)), GID: new(uint32(8))})
	require.NoError(t, err)
	for _, key := range []string{"keep/a", "logs", "log/a/b/c", "log/folder/"} {
		s.put(key, "")
	}
	for i := range listPage + 5 {
		s.put(fmt.Sprintf("log/%04d", i), "")
	}
	tagged := putting("keep/tagged", "")
	tagged.Tagging = pointer("temp=yes")
	_, err = s.PutObject(s.ctx, tagged)
	require.NoError(t, err)
	file := s.setRules("<Prefix>log/</Prefix>"+afterADay,
		"<Filter><Tag><Key>temp</Key><Value>yes</Value></Tag></Filter>"+afterADay)
	before := s.tree()
	s.expireIn(0, file)
	s.wantTree(before)
	s.expireIn(2, file)
	s.wantTree("keep/ keep/a logs")
}

// TestExpiryOfOldMtime: a file that cp -p has just copied into a bucket is new.
func TestExpiryOfOldMtime(t *testing.T) {
	s := newStore(t)
	require.NoError(t, s.c.writeSmall(bg, s.bucket, "old", client.CreateOptions{Mode: 0o644, Mtime: 1e9}, nil, nil))
	file := s.setRules(afterADay)
	s.expireIn(0, file)
	s.wantTree("old")
	s.expireIn(2, file)
	s.wantTree("")
}

// TestExpiryWithWrongClock: a gateway whose clock is a year ahead deletes nothing that is not due.
func TestExpiryWithWrongClock(t *testing.T) {
	s := newStore(t)
	s.put("new", "")
	s.put("due", "")
	s.setRules("<Prefix>new</Prefix>"+afterADay, "<Prefix>due</Prefix>"+longAgo)
	require.NoError(t, s.clean(bg, eggs.TimeOf(time.Now().AddDate(1, 0, 0))))
	s.wantTree("new")
}

// TestExpiryOnceADay: no gateway lists a bucket again on the same day, unless its rules have changed.
func TestExpiryOnceADay(t *testing.T) {
	s := newStore(t)
	other, yesterday := gatewayTo(s.w, "/"), eggs.TimeOf(time.Now().Add(-lifecycle.Day))
	s.setRules(longAgo)
	require.NoError(t, s.clean(bg, yesterday))
	s.put("a", "")
	require.NoError(t, other.clean(bg, yesterday))
	s.wantTree("a")
	s.setRules(longAgo)
	require.NoError(t, other.clean(bg, yesterday))
	s.wantTree("")
	s.put("b", "")
	require.NoError(t, other.clean(bg, eggs.TimeOf(time.Now())))
	s.wantTree("")
}

// TestExpiryOfReplacedRules: rules that were deleted or replaced while they are applied delete nothing more.
func TestExpiryOfReplacedRules(t *testing.T) {
	s := newStore(t)
	s.put("a", "")
	old := s.setRules(longAgo)
	s.setRules("<Prefix>b</Prefix>" + longAgo)
	s.expireIn(0, old)
	require.NoError(t, s.Lifecycles().Delete(s.ctx, "bkt"))
	s.expireIn(0, old)
	s.wantTree("a")
}

func TestExpiryOfUploads(t *testing.T) {
	s := newStore(t)
	for _, key := range []string{"tmp/a", "other"} {
		_, err := s.CreateMultipartUpload(s.ctx, s3response.CreateMultipartUploadInput{Bucket: new("bkt"), Key: &key})
		require.NoError(t, err)
	}
	file := s.setRules("<Prefix>tmp/</Prefix>" + abortInTwo)
	for _, step := range []struct {
		days int
		want string
	}{{1, "other tmp/a"}, {3, "other"}} {
		s.expireIn(step.days, file)
		out, err := s.ListMultipartUploads(s.ctx, &s3.ListMultipartUploadsInput{Bucket: new("bkt"), MaxUploads: new(int32(9))})
		require.NoError(t, err)
		var keys []string
		for _, u := range out.Uploads {
			keys = append(keys, u.Key)
		}
		if got := strings.Join(keys, " "); got != step.want {
			t.Errorf("after %d days the uploads are %q, want %q", step.days, got, step.want)
		}
	}
}

// TestLifecycleFile: the rules outlast a change of the settings, and end with their bucket.
func TestLifecycleFile(t *testing.T) {
	s := newStore(t)
	s.setRules(afterADay)
	require.NoError(t, s.PutBucketTagging(s.ctx, "bkt", map[string]string{"a": "b"}))
	if text, _, err := gatewayTo(s.w, "/").Lifecycles().Get(s.ctx, "bkt"); !strings.Contains(string(text), afterADay) {
		t.Errorf("the rules are %s, %v", text, err)
	}
	require.NoError(t, s.DeleteBucket(s.ctx, "bkt"))
	if _, err := s.Lifecycles().file(bg, s.bucket); !errors.Is(err, eggs.NotExist) {
		t.Errorf("the rules of the deleted bucket: %v", err)
	}
}

// TestNoncurrentExpiry: a rule deletes old versions by age and number, except locked ones, and is refused where the
// directory's policy would not do as it says.
func TestNoncurrentExpiry(t *testing.T) {
	s := newStore(t)
	s.setOwnPolicy(memcluster.Policy(9*lifecycle.Day, 0))
	s.enableVersioning()
	require.NoError(t, s.c.SetPolicy(bg, s.bucket, nil, client.TagSnapshot)) // it inherits the policies below
	const rule = "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays>" +
		"<NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
	c, err := lifecycle.Parse([]byte("<LifecycleConfiguration><Rule><Status>Enabled</Status>" + rule +
		"</Rule></LifecycleConfiguration>"))
	require.NoError(t, err)
	for _, x := range []struct {
		days                time.Duration
		versions            uint32
		deletable, accepted bool
	}{{1, 2, true, false}, {3, 1, true, false}, {9, 2, false, false}, {3, 2, false, true}, {9, 2, true, true}} {
		p := memcluster.Policy(x.days*lifecycle.Day, x.versions)
		p.Versions = &wire.VersionsPolicy{Deletable: x.deletable}
		s.setPolicy(p)
		if err := s.Lifecycles().Put(s.ctx, "bkt", c); (err == nil) != x.accepted {
			t.Errorf("%+v: %v", x, err)
		}
	}
	require.NoError(t, s.ObjectLocks().Configure(s.ctx, "bkt", []byte("{}")))
	var all []shown
	for _, contents := range []string{"expired", "locked", "expired too", "newer", "current"} {
		all = append(all, shown{s.putVersion("dir/a", contents), contents})
	}
	require.NoError(t, s.ObjectLocks().SetLegalHold(s.ctx, "bkt", "dir/a", all[1].id, true))
	file := s.setRules(rule)
	for _, x := range []struct {
		days int
		want []shown
	}{{2, all}, {4, []shown{all[1], all[3], all[4]}}} {
		if s.expireIn(x.days, file); !slices.Equal(s.versions()["dir/a"], x.want) {
			t.Errorf("after %d days: %v, want %v", x.days, s.versions(), x.want)
		}
	}
}

// TestNoncurrentRuleAndSubdirectories: only the bucket's own snapshot policy was compared with a rule, so a rule was
// accepted for a subdirectory that retains nothing, and refused for one that retains enough.
func TestNoncurrentRuleAndSubdirectories(t *testing.T) {
	s := versioned(t)
	for _, key := range []string{"work/deep/tmp/a", "work/docs/a", "archive/a"} {
		s.put(key, "")
	}
	for path, days := range map[string]time.Duration{"": 30, "/work/deep/tmp": 1, "/archive": 90} {
		dir, err := s.c.Walk(bg, "/bkt"+path)
		require.NoError(t, err)
		p := memcluster.Policy(days*lifecycle.Day, 0)
		p.Versions = &wire.VersionsPolicy{Deletable: true}
		require.NoError(t, s.w.operator().SetPolicy(bg, dir.ID, p, 0))
	}
	const tmp = "bkt/work/deep/tmp"
	for rules, conflict := range map[string]string{ // each rule is PREFIX=DAYS
		"=30": tmp, "wo=30": tmp, "work/=30": tmp, "work/deep/tmp/=30": tmp, "work/deep/tmp/new/a=30": tmp,
		"work/do=30": "", "work/deep/tmp2=30": "", "archive/=90": "", "archive=90": "bkt", "new/=31": "bkt",
		"=30 work/deep/=1": "", "=30 work/deep/tmp/a=1": tmp, "=30 work/=30": tmp,
	} {
		text := ""
		for rule := range strings.FieldsSeq(rules) {
			prefix, days, _ := strings.Cut(rule, "=")
			text += "<Rule><Status>Enabled</Status><Prefix>" + prefix + "</Prefix><NoncurrentVersionExpiration>" +
				"<NoncurrentDays>" + days + "</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
		}
		c, err := lifecycle.Parse([]byte("<LifecycleConfiguration>" + text + "</LifecycleConfiguration>"))
		require.NoError(t, err)
		err = s.Lifecycles().Put(s.ctx, "bkt", c)
		if (err == nil) != (conflict == "") || err != nil && !strings.Contains(err.Error(), "directory "+conflict+",") {
			t.Errorf("%s: %v, want a conflict with %q", rules, err, conflict)
		}
	}
}

// TestExpiryOfMovedDirectory: files are new at their keys when a mount has moved their directory there.
func TestExpiryOfMovedDirectory(t *testing.T) {
	s := newStore(t)
	s.put("project/a", "")
	require.NoError(t, s.c.Rename(bg, s.bucket, "project", s.bucket, "trash", true))
	moved, err := s.c.Lookup(bg, s.bucket, "trash")
	require.NoError(t, err)
	x := &expiry{Lifecycles: s.Lifecycles(), bucket: s.bucket}
	e, named, err := x.lookup(bg, place{dirs: []string{"trash"}, name: "a"})
	if err != nil || named != moved.Time || named <= e.Time {
		t.Errorf("named at %v, %v; the file at %v, its directory at %v", named, err, e.Time, moved.Time)
	}
}
