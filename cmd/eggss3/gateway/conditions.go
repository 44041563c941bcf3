package gateway

import (
	"net/http"
	"strings"

	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Conditions are the headers If-Match and If-None-Match of a write, without quotes; nil: not sent.
type Conditions struct{ IfMatch, IfNoneMatch *string }

// guard is what the cluster checks when an object gets its key, so that the conditions still hold then.
type guard struct {
	absent   bool
	replaces eggs.InodeID // 0: any
}

// check checks the conditions against what a key has now. It returns an S3 error.
func (c Conditions) check(old client.Entry) (guard, error) {
	there := old.Attr != nil && isObject(old.Attr)
	matches := func(etag *string) bool {
		return there && (*etag == "*" || *etag == strings.Trim(etagOf(old.Attr), `"`))
	}
	switch {
	case c == (Conditions{}):
		return guard{}, nil
	case c.IfMatch != nil && c.IfNoneMatch != nil:
		return guard{}, s3err.GetNotImplementedErr("If-Match,If-None-Match",
			s3err.NmpAdditionalMessageMultipleCondHeaders)
	case c.IfMatch != nil && !there:
		return guard{}, s3err.GetAPIError(s3err.ErrNoSuchKey)
	case c.IfMatch != nil && !matches(c.IfMatch):
		return guard{}, s3err.GetPreconditionFailedErr(s3err.ConditionIfMatch)
	case c.IfNoneMatch != nil && matches(c.IfNoneMatch):
		return guard{}, s3err.GetPreconditionFailedErr(s3err.ConditionIfNoneMatch)
	case there:
		return guard{replaces: old.Target}, nil
	}
	return guard{absent: true}, nil
}

// decidedByGuard reports whether the conditions are false whenever their guard fails. Otherwise they may hold for the
// object that came between, and the client has to repeat its request.
func (c Conditions) decidedByGuard() bool {
	return c.IfMatch != nil && *c.IfMatch != "*" || value(c.IfNoneMatch) == "*"
}

// IfRangeKey is the context key of the header If-Range, for which the S3 input types have no field.
type IfRangeKey struct{}

// isValidatorOf reports whether the value of If-Range is exactly the ETag or the modification time of an object.
func isValidatorOf(a *client.Attr, ifRange string) bool {
	if t, err := http.ParseTime(ifRange); err == nil {
		return t.Unix() == modified(a).Unix()
	}
	return strings.Trim(ifRange, `"`) == strings.Trim(etagOf(a), `"`)
}
