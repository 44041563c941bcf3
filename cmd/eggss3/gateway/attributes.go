package gateway

import (
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// Names of extended attributes. The package comment has the table.
const (
	userAttrs    = "user."
	ownAttrs     = "user.s3."
	metaAttrs    = "user.s3.meta."
	typeAttr     = "user.mime_type"
	encodingAttr = "user.s3.content-encoding"
	redirectAttr = "user.s3.website-redirect-location"
	longAttr     = "user.s3.long-meta"
	tagsAttr     = "user.s3.tags"
	etagAttr     = fileattr.S3ETag
	checksumAttr = fileattr.S3Checksum
)

// stampReserve is kept free for the attributes that describe the contents, in bytes: the ETag takes 61 and the longest
// checksum 140.
const stampReserve = 256

// props are the metadata that a client sends with an object. Nil or empty fields were not sent.
type props struct {
	ContentType             *string
	CacheControl            *string
	ContentDisposition      *string
	ContentEncoding         *string
	ContentLanguage         *string
	Expires                 *string
	WebsiteRedirectLocation *string
	Metadata                map[string]string // by what follows x-amz-meta-
	Tagging                 *string           // a URL's query
}

// header is a header that S3 keeps, with the attribute that has it.
type header struct {
	attr  string
	value **string
}

func (p *props) headers() []header {
	return []header{
		{typeAttr, &p.ContentType},
		{"user.s3.cache-control", &p.CacheControl},
		{"user.s3.content-disposition", &p.ContentDisposition},
		{encodingAttr, &p.ContentEncoding},
		{"user.s3.content-language", &p.ContentLanguage},
		{"user.s3.expires", &p.Expires},
		{redirectAttr, &p.WebsiteRedirectLocation},
	}
}

// xattrs returns the attributes of an object with these properties. It returns an S3 error.
func (p *props) xattrs() (map[string][]byte, error) {
	x := make(map[string][]byte)
	for _, h := range p.headers() {
		v := value(*h.value)
		if h.attr == encodingAttr {
			v = keptEncodings(v)
		}
		if v != "" {
			x[h.attr] = []byte(v)
		}
	}
	long := make(url.Values)
	for name, v := range p.Metadata {
		if attr := metaAttr(name); len(attr) <= eggs.MaxXattrName {
			x[attr] = []byte(v)
		} else {
			long.Set(name, v)
		}
	}
	if len(long) > 0 {
		x[longAttr] = []byte(long.Encode())
	}
	tags, err := backend.ParseObjectTags(value(p.Tagging))
	if err != nil {
		return nil, err
	}
	if len(tags) > 0 {
		x[tagsAttr] = encodeTags(tags)
	}
	return x, checkXattrSize(x)
}

// keptEncodings returns a Content-Encoding without aws-chunked, in which only the request was encoded.
func keptEncodings(header string) string {
	var kept []string
	for e := range strings.SplitSeq(header, ",") {
		if name := strings.TrimSpace(e); name != "" && !strings.EqualFold(name, "aws-chunked") {
			kept = append(kept, e)
		}
	}
	return strings.TrimSpace(strings.Join(kept, ","))
}

// checkXattrSize refuses more attributes than an inode can have. It returns an S3 error.
func checkXattrSize(x map[string][]byte) error {
	if size, most := xattrSize(x), eggs.MaxXattrBytes-stampReserve; size > most {
		return s3err.GetMetadataTooLargeErr(size, most)
	}
	return nil
}

func xattrSize(x map[string][]byte) (size int) {
	for name, v := range x {
		size += len(name) + len(v)
	}
	return size
}

// addIfFits sets an attribute that an object can do without, unless the inode would have too many bytes of them.
func addIfFits(x map[string][]byte, name string, v []byte) {
	if xattrSize(x)+len(name)+len(v) <= eggs.MaxXattrBytes {
		x[name] = v
	}
}

// propsOf returns the properties of a file, without its tags. Attributes that no header can have are left out.
func propsOf(a *client.Attr) *props {
	p, x := &props{Metadata: make(map[string]string)}, currentXattrs(a)
	for _, h := range p.headers() {
		if v := x[h.attr]; len(v) > 0 && inHeader(v) {
			*h.value = pointer(string(v))
		}
	}
	for attr, v := range x {
		if name := metaName(attr); name != "" && inHeader(v) {
			p.Metadata[name] = string(v)
		}
	}
	long, _ := url.ParseQuery(string(x[longAttr])) // a mount may write anything; what can be read counts
	for name, v := range long {
		if metaName(userAttrs+name) != "" && inHeader([]byte(v[0])) {
			p.Metadata[name] = v[0]
		}
	}
	return p
}

// metaAttr returns the attribute that has x-amz-meta-NAME.
func metaAttr(name string) string {
	attr := userAttrs + name
	if name == "" || attr == typeAttr || strings.HasPrefix(attr, ownAttrs) {
		return metaAttrs + name
	}
	return attr
}

// metaName is the reverse of metaAttr. It is empty for what is no x-amz-meta header.
func metaName(attr string) string {
	name, own := strings.CutPrefix(attr, metaAttrs)
	if !own {
		var user bool
		name, user = strings.CutPrefix(attr, userAttrs)
		if !user || attr == typeAttr || strings.HasPrefix(attr, ownAttrs) {
			return ""
		}
	}
	for _, c := range []byte(name) {
		if c <= ' ' || c >= 0x7f || strings.IndexByte(`"(),/:;<=>?@[\]{}`, c) >= 0 {
			return ""
		}
	}
	return name
}

// inHeader reports whether a header can have the value.
func inHeader(v []byte) bool {
	return utf8.Valid(v) && strings.IndexFunc(string(v), unicode.IsControl) < 0
}

// tagsOf returns the tags of a file.
func tagsOf(a *client.Attr) map[string]string {
	tags := make(map[string]string)
	query, _ := url.ParseQuery(string(a.Xattrs[tagsAttr]))
	for name, v := range query {
		tags[name] = v[0]
	}
	return tags
}

func encodeTags(tags map[string]string) []byte {
	query := make(url.Values, len(tags))
	for name, v := range tags {
		query.Set(name, v)
	}
	return []byte(query.Encode())
}

// value returns what a pointer of the AWS SDK leads to, or nothing.
func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// pointer returns a pointer as the AWS SDK wants it: nil for an empty value, which is not sent.
func pointer[T comparable](v T) *T {
	var none T
	if v == none {
		return nil
	}
	return &v
}
