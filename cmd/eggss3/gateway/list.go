package gateway

import (
	"context"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
)

// query says which keys a list shows.
type query struct {
	prefix    string
	delimiter string // keys with it after the prefix are shown as one common prefix, which ends with it
	after     string // only what sorts after this is shown
	most      int    // keys and common prefixes
}

// group returns the common prefix that stands for a key, or nothing.
func (q *query) group(key string) string {
	rest, ok := strings.CutPrefix(key, q.prefix)
	if i := strings.Index(rest, q.delimiter); ok && i >= 0 && q.delimiter != "" {
		return key[:len(q.prefix)+i+len(q.delimiter)]
	}
	return ""
}

// listed is a page of a list.
type listed struct {
	objects  []object
	prefixes []types.CommonPrefix
	next     string // the last of them, if there are more
}

type object struct {
	key  string
	attr *client.Attr
}

func (l *listed) count() int { return len(l.objects) + len(l.prefixes) }

// list reads a page.
func (g *Gateway) list(ctx context.Context, bucket eggs.InodeID, q query) (*listed, error) {
	l := &listed{}
	if q.most <= 0 {
		return l, nil
	}
	c, err := g.openFor(ctx, now{g.c}, bucket, q)
	if err != nil {
		return nil, err
	}
	last := ""
	err = c.walk(q, func(key string, group bool, f *found) bool {
		switch {
		case l.count() == q.most:
			l.next = last
			return false
		case group:
			l.prefixes = append(l.prefixes, types.CommonPrefix{Prefix: &key})
		default:
			l.objects = append(l.objects, object{key, f.attr})
		}
		last = key
		return true
	})
	return l, err
}

// listPage is how many names of a directory are read at a time, at most: as many as a page of S3 has, and one to know
// whether there are more.
const listPage = 1001

// contents returns the objects as S3 describes them. owner is nil unless it was asked for.
func (l *listed) contents(owner *types.Owner) []s3response.Object {
	out := make([]s3response.Object, len(l.objects))
	for i, o := range l.objects {
		tag, changed := etagOf(o.attr), o.attr.Mtime.Std()
		out[i] = s3response.Object{
			Key: &l.objects[i].key, ETag: &tag, LastModified: &changed, Size: &o.attr.Size, Owner: owner,
			StorageClass: types.ObjectStorageClassStandard,
		}
		if sum := checksumOf(o.attr); sum.Value != "" {
			out[i].ChecksumAlgorithm, out[i].ChecksumType = []types.ChecksumAlgorithm{sum.Algorithm}, sum.Type
		}
	}
	return out
}

// ownerOf returns the owner of a bucket, and so of the objects in it.
func (g *Gateway) ownerOf(ctx context.Context, bucket eggs.InodeID) (*types.Owner, error) {
	s, _, err := g.settings(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return &types.Owner{ID: &s.owner, DisplayName: &s.owner}, nil
}

// coded begins a marker that has a key in hexadecimal. No key begins so.
const coded = "//"

// markerOf returns a key as a client can send it back. XML has no form for some bytes.
func markerOf(key string) string {
	odd := func(r rune) bool { return r < ' ' || r == 0xfffe || r == 0xffff }
	if utf8.ValidString(key) && !strings.ContainsFunc(key, odd) {
		return key
	}
	return coded + hex.EncodeToString([]byte(key))
}

// IsCodedMarker reports whether a marker stands for a key that a client could not send back.
func IsCodedMarker(marker string) bool { return strings.HasPrefix(marker, coded) }

// fromMarker is the reverse of markerOf.
func fromMarker(marker string) string {
	if digits, ok := strings.CutPrefix(marker, coded); ok {
		if key, err := hex.DecodeString(digits); err == nil {
			return string(key)
		}
	}
	return marker
}

// kept returns a copy of a string that versitygw owns. The next request overwrites it, and the client library remembers
// names.
func kept(s *string) string { return strings.Clone(value(s)) }

// ListObjects lists a page of objects with their owner.
func (g *Gateway) ListObjects(ctx context.Context, in *s3.ListObjectsInput) (
	out s3response.ListObjectsResult, err error,
) {
	bucket, err := g.bucket(ctx, *in.Bucket)
	if err != nil {
		return out, err
	}
	l, err := g.list(ctx, bucket, query{
		prefix: kept(in.Prefix), delimiter: value(in.Delimiter), after: fromMarker(kept(in.Marker)),
		most: int(value(in.MaxKeys)),
	})
	if err != nil {
		return out, g.fail(err)
	}
	owner, err := g.ownerOf(ctx, bucket)
	if err != nil {
		return out, g.fail(err)
	}
	most, more := value(in.MaxKeys), l.next != ""
	return s3response.ListObjectsResult{
		Name: in.Bucket, Prefix: new(value(in.Prefix)), Delimiter: pointer(value(in.Delimiter)),
		Marker: new(value(in.Marker)), NextMarker: pointer(markerOf(l.next)), MaxKeys: &most, IsTruncated: &more,
		Contents: l.contents(owner), CommonPrefixes: l.prefixes,
	}, nil
}

// ListObjectsV2 lists a page of objects, with their owner if that is asked for.
func (g *Gateway) ListObjectsV2(ctx context.Context, in *s3.ListObjectsV2Input) (
	out s3response.ListObjectsV2Result, err error,
) {
	bucket, err := g.bucket(ctx, *in.Bucket)
	if err != nil {
		return out, err
	}
	l, err := g.list(ctx, bucket, query{
		prefix: kept(in.Prefix), delimiter: value(in.Delimiter), most: int(value(in.MaxKeys)),
		after: max(fromMarker(kept(in.ContinuationToken)), kept(in.StartAfter)),
	})
	if err != nil {
		return out, g.fail(err)
	}
	var owner *types.Owner
	if value(in.FetchOwner) {
		if owner, err = g.ownerOf(ctx, bucket); err != nil {
			return out, g.fail(err)
		}
	}
	most, count, more := value(in.MaxKeys), int32(l.count()), l.next != ""
	return s3response.ListObjectsV2Result{
		Name: in.Bucket, Prefix: new(value(in.Prefix)), Delimiter: pointer(value(in.Delimiter)),
		StartAfter: pointer(value(in.StartAfter)), ContinuationToken: pointer(value(in.ContinuationToken)),
		NextContinuationToken: pointer(markerOf(l.next)), MaxKeys: &most, KeyCount: &count, IsTruncated: &more,
		Contents: l.contents(owner), CommonPrefixes: l.prefixes,
	}, nil
}
