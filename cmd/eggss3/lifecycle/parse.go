package lifecycle

import (
	"cmp"
	"crypto/rand"
	"encoding/xml"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/versity/versitygw/s3err"
)

// Limits, as in S3.
const (
	maxRules = 1000
	maxID    = 255 // characters
	maxNewer = 100 // noncurrent versions that are kept by their number
)

const enabled = "Enabled"

func refusal(code string, status int, format string, args ...any) error {
	return s3err.APIError{Code: code, HTTPStatusCode: status, Description: fmt.Sprintf(format, args...)}
}

func malformed(format string, args ...any) error {
	return refusal("MalformedXML", http.StatusBadRequest, format, args...)
}

func invalid(format string, args ...any) error {
	return refusal("InvalidArgument", http.StatusBadRequest, format, args...)
}

func unsupported(element string) error {
	return refusal("NotImplemented", http.StatusNotImplemented,
		"This gateway does not support %s in a lifecycle configuration.", element)
}

// Parse checks a configuration, and gives an id to each rule without one. It returns an S3 error, also for anything
// that it would not apply: a condition that was ignored would delete too much.
func Parse(text []byte) (*Configuration, error) {
	c := &Configuration{}
	if err := xml.Unmarshal(text, c); err != nil {
		return nil, malformed("The lifecycle configuration is not valid: %v.", err)
	}
	if err := c.refuse(); err != nil {
		return nil, err
	}
	if len(c.Rules) == 0 || len(c.Rules) > maxRules {
		return nil, malformed("A lifecycle configuration has 1 to %d rules.", maxRules)
	}
	seen := make(map[string]bool)
	for i := range c.Rules {
		r := &c.Rules[i]
		r.ID = cmp.Or(r.ID, rand.Text())
		if seen[r.ID] {
			return nil, invalid("Two rules have the id %q.", r.ID)
		}
		seen[r.ID] = true
		if err := r.check(); err != nil {
			return nil, err
		}
	}
	if err := checkShape(text); err != nil {
		return nil, err
	}
	return c, nil
}

// Text returns the configuration as GetBucketLifecycleConfiguration sends it.
func (c *Configuration) Text() ([]byte, error) {
	const namespace = "http://s3.amazonaws.com/doc/2006-03-01/"
	text, err := xml.Marshal(struct {
		XMLName xml.Name
		Rules   []Rule `xml:"Rule"`
	}{xml.Name{Space: namespace, Local: "LifecycleConfiguration"}, c.Rules})
	return append([]byte(xml.Header), text...), err
}

func (o others) refuse() error {
	if len(o.Others) == 0 {
		return nil
	}
	return unsupported(o.Others[0].XMLName.Local)
}

func (r *Rule) check() error {
	switch {
	case utf8.RuneCountInString(r.ID) > maxID:
		return invalid("The id of a rule has %d characters at most.", maxID)
	case r.Status != enabled && r.Status != "Disabled":
		return malformed("Rule %q: Status must be Enabled or Disabled.", r.ID)
	case r.Filter != nil && r.Prefix != nil:
		return malformed("Rule %q has both Filter and Prefix.", r.ID)
	}
	err := cmp.Or(r.refuse(), r.checkFilter(), r.checkExpiration(), r.checkNoncurrent(), r.checkAbort())
	if err != nil {
		return err
	}
	if r.Expiration == nil && r.Noncurrent == nil && r.Abort == nil {
		return refusal("InvalidRequest", http.StatusBadRequest, "Rule %q has no action.", r.ID)
	}
	return nil
}

// count returns the number of conditions.
func (f *Filter) count() int {
	n := len(f.Tags)
	for _, has := range []bool{f.Prefix != nil, f.LargerThan != nil, f.SmallerThan != nil, f.And != nil} {
		if has {
			n++
		}
	}
	return n
}

func (r *Rule) checkFilter() error {
	if r.Filter == nil {
		return nil
	}
	f := r.conditions()
	switch {
	case r.Filter.count() > 1 || f.And != nil:
		return malformed("Rule %q: a Filter with several conditions must have them in one And.", r.ID)
	case f.LargerThan != nil && *f.LargerThan < 0, f.SmallerThan != nil && *f.SmallerThan <= 0,
		f.LargerThan != nil && f.SmallerThan != nil && *f.LargerThan >= *f.SmallerThan:
		return invalid("Rule %q: its object sizes are not a range.", r.ID)
	}
	keys := make(map[string]bool)
	for _, t := range f.Tags {
		if t.Key == "" || keys[t.Key] {
			return invalid("Rule %q: each tag needs a key of its own.", r.ID)
		}
		keys[t.Key] = true
	}
	return cmp.Or(r.Filter.refuse(), f.refuse())
}

func (r *Rule) checkExpiration() error {
	switch e := r.Expiration; {
	case e == nil:
		return nil
	case e.refuse() != nil:
		return e.refuse()
	case e.Marker != nil && *e.Marker && (e.Days != nil || e.Date != nil):
		return malformed("Rule %q: ExpiredObjectDeleteMarker cannot have Days or Date beside it.", r.ID)
	case e.Days != nil && e.Date != nil, e.Days == nil && e.Date == nil && e.Marker == nil:
		return malformed("Rule %q: Expiration needs either Days or Date.", r.ID)
	case e.Days != nil && *e.Days < 1:
		return invalid("Rule %q: Days must be positive.", r.ID)
	case e.Date != nil && !e.Date.Equal(e.Date.Truncate(Day)):
		return invalid("Rule %q: Date must be at midnight UTC.", r.ID)
	}
	return nil
}

func (r *Rule) checkNoncurrent() error {
	switch n := r.Noncurrent; {
	case n == nil:
		return nil
	case n.Days < 1:
		return invalid("Rule %q: NoncurrentDays must be positive.", r.ID)
	case n.Newer != nil && (*n.Newer < 1 || *n.Newer > maxNewer):
		return invalid("Rule %q: NewerNoncurrentVersions must be from 1 to %d.", r.ID, maxNewer)
	}
	return r.Noncurrent.refuse()
}

func (r *Rule) checkAbort() error {
	switch f := r.conditions(); {
	case r.Abort == nil:
		return nil
	case r.Abort.Days < 1:
		return invalid("Rule %q: DaysAfterInitiation must be positive.", r.ID)
	case len(f.Tags) > 0 || f.LargerThan != nil || f.SmallerThan != nil:
		return refusal("InvalidRequest", http.StatusBadRequest,
			"Rule %q: AbortIncompleteMultipartUpload cannot have a filter with tags or sizes.", r.ID)
	}
	return r.Abort.refuse()
}
