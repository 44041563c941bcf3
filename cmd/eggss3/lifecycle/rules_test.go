package lifecycle

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/versity/versitygw/s3err"

	"eggsfs/internal/testing/require"
)

const (
	on    = "<Status>Enabled</Status>"
	days3 = "<Expiration><Days>3</Days></Expiration>"
	tag   = "<Tag><Key>k</Key><Value>v</Value></Tag>"
	abort = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
)

func parse(rules ...string) (*Configuration, error) {
	return Parse([]byte("<LifecycleConfiguration><Rule>" + strings.Join(rules, "</Rule><Rule>") +
		"</Rule></LifecycleConfiguration>"))
}

func TestRefused(t *testing.T) {
	for code, rules := range map[string][]string{
		"NotImplemented": {
			on + days3 + "<Transition><Days>1</Days></Transition>", on + "<NoncurrentVersionTransition/>",
			on + days3 + "<Filter><Suffix>x</Suffix></Filter>", on + days3 + "<Filter><And><Suffix/></And></Filter>",
			on + "<Expiration><Days>1</Days><Hours>1</Hours></Expiration>",
		},
		"MalformedXML": {
			days3, "<Status>enabled</Status>" + days3, on + "<Expiration/>", on + days3 + "<Prefix/><Filter/>",
			on + days3 + "<Filter><Prefix>a</Prefix>" + tag + "</Filter>", on + days3 + "<Filter>" + tag + tag + "</Filter>",
			on + days3 + "<Filter>tmp/</Filter>", on + days3 + "<Filter><And>tmp/</And></Filter>",
			on + days3 + `<Filter Prefix="tmp/"/>`, on + days3 + "<Prefix><Value>tmp/</Value></Prefix>",
			on + days3 + "<Prefix>tmp/</Prefix><Prefix/>", on + days3 + "<Filter><Tag><Key>k</Key><Val/></Tag></Filter>",
			on + days3 + "<Filter><And><And/></And></Filter>", on + "<Expiration><Date>20200101</Date></Expiration>",
			on + "<Expiration><Days>1</Days><Date>2020-01-01T00:00:00Z</Date></Expiration>",
			on + "<Expiration><Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
		},
		"InvalidArgument": {
			on + "<NoncurrentVersionExpiration/>",
			on + "<Expiration><Days>0</Days></Expiration>", on + "<Expiration><Date>2020-01-01T01:00:00Z</Date></Expiration>",
			on + days3 + "<ID>" + strings.Repeat("a", maxID+1) + "</ID>", on + "<AbortIncompleteMultipartUpload/>",
			on + days3 + "<ID>a</ID></Rule><Rule><ID>a</ID>" + on + days3,
			on + days3 + "<Filter><And>" + tag + tag + "</And></Filter>",
			on + days3 + "<Filter><ObjectSizeGreaterThan>-1</ObjectSizeGreaterThan></Filter>",
		},
		"InvalidRequest": {on, on + abort + "<Filter>" + tag + "</Filter>"},
	} {
		for _, rule := range rules {
			_, err := parse(rule)
			if e, _ := errors.AsType[s3err.APIError](err); e.Code != code {
				t.Errorf("%s: %v, want %s", rule, err, code)
			}
		}
	}
}

func TestExpires(t *testing.T) {
	c, err := parse(
		"<ID>prefix</ID><Prefix>a/</Prefix>"+on+days3, "<Prefix>a/b</Prefix>"+on+days3+abort,
		"<ID>all</ID><Filter><And><Prefix>b</Prefix>"+tag+"<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>"+
			"<ObjectSizeLessThan>3</ObjectSizeLessThan></And></Filter>"+on+days3,
		"<ID>date</ID><Filter><Prefix>d</Prefix></Filter><Expiration><Date>2020-01-02T00:00:00Z</Date></Expiration>"+on,
		"<Filter/><Status>Disabled</Status>"+days3+abort)
	require.NoError(t, err)
	day := func(n int) time.Time { return time.Date(2020, 1, n, 0, 0, 0, 0, time.UTC) }
	created, tags := day(1).Add(10*time.Hour), map[string]string{"k": "v"}
	for _, x := range []struct {
		Object
		now  time.Time
		rule string
	}{
		{Object{Key: "a/x"}, day(5), "prefix"},
		{Object{Key: "a/x"}, day(5).Add(-1), ""},
		{Object{Key: "a"}, day(9), ""},
		{Object{Key: "b", Size: 2, Tags: tags}, day(9), "all"},
		{Object{Key: "b", Size: 1, Tags: tags}, day(9), ""},
		{Object{Key: "b", Size: 3, Tags: tags}, day(9), ""},
		{Object{Key: "b", Size: 2, Tags: map[string]string{"k": "w"}}, day(9), ""},
		{Object{Key: "b", Size: 2}, day(9), ""},
		{Object{Key: "d"}, day(2), "date"},
		{Object{Key: "d"}, day(2).Add(-1), ""},
	} {
		x.Created = created
		got := ""
		if r := c.Expires(x.Object, x.now); r != nil {
			got = r.ID
		}
		if got != x.rule {
			t.Errorf("%+v at %v: rule %q, want %q", x.Object, x.now, got, x.rule)
		}
	}
	if !c.Aborts("a/b", created, day(3)) || c.Aborts("a/b", created, day(2)) || c.Aborts("a/c", created, day(9)) {
		t.Error("the wrong uploads are aborted")
	}
	if got := c.Prefixes(); !slices.Equal(got, []string{"a/", "b", "d"}) {
		t.Errorf("prefixes %q", got)
	}
	text, err := c.Text()
	require.NoError(t, err)
	if again, err := Parse(text); err != nil || !reflect.DeepEqual(again.Rules, c.Rules) {
		t.Errorf("%s is read as %+v, %v", text, again, err)
	}
}
