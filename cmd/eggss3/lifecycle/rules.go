// Package lifecycle parses the lifecycle configuration of a bucket, and says when objects and uploads expire by it.
package lifecycle

import (
	"encoding/xml"
	"slices"
	"strings"
	"time"
)

// Day is the unit of all rules. They fall due at midnight UTC.
const Day = 24 * time.Hour

// Configuration is the body of PutBucketLifecycleConfiguration.
type Configuration struct {
	XMLName xml.Name `xml:"LifecycleConfiguration"`
	Rules   []Rule   `xml:"Rule"`
	others

	TransitionMinimum string `xml:"-"` // from a header of the request; it has no effect
}

// others are the elements that no field takes. Parse refuses them.
type others struct {
	Others []struct{ XMLName xml.Name } `xml:",any"`
}

// Rule selects objects and uploads, and says when they expire.
type Rule struct {
	ID         string
	Prefix     *string // the older form of Filter
	Filter     *Filter
	Status     string // Enabled or Disabled
	Expiration *Expiration
	Noncurrent *Noncurrent `xml:"NoncurrentVersionExpiration"`
	Abort      *Abort      `xml:"AbortIncompleteMultipartUpload"`
	others
}

// Filter has one condition at most, or several in And.
type Filter struct {
	Prefix      *string
	Tags        []Tag  `xml:"Tag"`
	LargerThan  *int64 `xml:"ObjectSizeGreaterThan"`
	SmallerThan *int64 `xml:"ObjectSizeLessThan"`
	And         *Filter
	others
}

// Tag is a tag that an object must have.
type Tag struct{ Key, Value string }

// Expiration has an age or a date.
type Expiration struct {
	Days   *int32
	Date   *time.Time
	Marker *bool `xml:"ExpiredObjectDeleteMarker"` // the cluster removes such markers in any case
	others
}

// Noncurrent says how long a version stays after it was replaced or deleted.
type Noncurrent struct {
	Days  int32  `xml:"NoncurrentDays"`
	Newer *int32 `xml:"NewerNoncurrentVersions"` // so many of the newest ones stay for longer
	others
}

// Abort has the age at which unfinished uploads are aborted.
type Abort struct {
	Days int32 `xml:"DaysAfterInitiation"`
	others
}

// Object is what rules know of an object.
type Object struct {
	Key     string
	Size    int64
	Tags    map[string]string
	Created time.Time
}

// conditions returns all conditions of a rule.
func (r *Rule) conditions() Filter {
	switch {
	case r.Filter == nil:
		return Filter{Prefix: r.Prefix}
	case r.Filter.And != nil:
		return *r.Filter.And
	}
	return *r.Filter
}

// KeyPrefix returns the prefix of the keys that a rule selects.
func (r *Rule) KeyPrefix() string { return r.conditions().prefix() }

func (f Filter) prefix() string {
	if f.Prefix == nil {
		return ""
	}
	return *f.Prefix
}

func (f Filter) selects(o Object) bool {
	lacks := func(t Tag) bool { v, ok := o.Tags[t.Key]; return !ok || v != t.Value }
	return strings.HasPrefix(o.Key, f.prefix()) && !slices.ContainsFunc(f.Tags, lacks) &&
		(f.LargerThan == nil || o.Size > *f.LargerThan) && (f.SmallerThan == nil || o.Size < *f.SmallerThan)
}

// isOlder reports whether something has the age of some days. As in S3, the time is rounded up to the next midnight
// UTC.
func isOlder(created time.Time, days int32, now time.Time) bool {
	return !now.Before(created.UTC().Truncate(Day).AddDate(0, 0, int(days)+1))
}

func (r *Rule) expiresObjects() bool {
	e := r.Expiration
	return r.Status == enabled && e != nil && (e.Days != nil || e.Date != nil)
}

// Expires returns the first rule by which an object has expired, or nil.
func (c *Configuration) Expires(o Object, now time.Time) *Rule {
	for i := range c.Rules {
		r := &c.Rules[i]
		if !r.expiresObjects() || !r.conditions().selects(o) {
			continue
		}
		e := r.Expiration
		if e.Days != nil && isOlder(o.Created, *e.Days, now) || e.Date != nil && !now.Before(*e.Date) {
			return r
		}
	}
	return nil
}

// ExpiresNoncurrent returns the rule's action for noncurrent versions, or nil if it has none or is disabled.
func (r *Rule) ExpiresNoncurrent() *Noncurrent {
	if r.Status != enabled {
		return nil
	}
	return r.Noncurrent
}

// ExpiresVersion reports whether a version has expired that is noncurrent since a time, and has so many newer
// noncurrent versions.
func (c *Configuration) ExpiresVersion(o Object, since time.Time, newer int, now time.Time) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool {
		n := r.ExpiresNoncurrent()
		return n != nil && r.conditions().selects(o) && isOlder(since, n.Days, now) &&
			(n.Newer == nil || newer >= int(*n.Newer))
	})
}

// Preempts reports whether another rule expires all noncurrent versions with a key prefix sooner than r does. As in
// S3, r then has no effect on them.
func (c *Configuration) Preempts(r *Rule, prefix string) bool {
	return slices.ContainsFunc(c.Rules, func(other Rule) bool {
		n, f := other.ExpiresNoncurrent(), other.conditions()
		onlyPrefix := f.Tags == nil && f.LargerThan == nil && f.SmallerThan == nil
		return n != nil && onlyPrefix && strings.HasPrefix(prefix, f.prefix()) && n.Days < r.Noncurrent.Days &&
			(n.Newer == nil || r.Noncurrent.Newer != nil && *n.Newer <= *r.Noncurrent.Newer)
	})
}

// Aborts reports whether an unfinished upload has expired.
func (c *Configuration) Aborts(key string, begun, now time.Time) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool {
		return r.Status == enabled && r.Abort != nil && strings.HasPrefix(key, r.KeyPrefix()) &&
			isOlder(begun, r.Abort.Days, now)
	})
}

// Prefixes returns the prefixes under which objects can expire. None begins with another.
func (c *Configuration) Prefixes() []string { return c.prefixes((*Rule).expiresObjects) }

// NoncurrentPrefixes is Prefixes for noncurrent versions.
func (c *Configuration) NoncurrentPrefixes() []string {
	return c.prefixes(func(r *Rule) bool { return r.ExpiresNoncurrent() != nil })
}

func (c *Configuration) prefixes(of func(*Rule) bool) []string {
	var all, distinct []string
	for _, r := range c.Rules {
		if of(&r) {
			all = append(all, r.KeyPrefix())
		}
	}
	slices.Sort(all)
	for _, p := range all {
		if n := len(distinct); n == 0 || !strings.HasPrefix(p, distinct[n-1]) {
			distinct = append(distinct, p)
		}
	}
	return distinct
}
