package gateway

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/eggs"
)

// versionPage is a page of a list of versions.
type versionPage struct {
	most     int
	prefixes []types.CommonPrefix
	versions []keyVersion
	last     keyVersion // or a common prefix; its id is the marker of the next page
	more     bool
}

type keyVersion struct {
	key string
	version
}

// add adds the versions of a key, beginning at an index. It reports whether more fit.
func (p *versionPage) add(key string, versions []version, from int) bool {
	for i := from; i < len(versions); i++ {
		if p.full() {
			return false
		}
		p.last = keyVersion{key, versions[i]}
		p.versions = append(p.versions, p.last)
		if len(p.versions)+len(p.prefixes) == p.most {
			p.last.id = markerAfter(versions, i)
		}
	}
	return true
}

// full reports whether the page has as many lines as it may have, when there is another one.
func (p *versionPage) full() bool {
	p.more = len(p.versions)+len(p.prefixes) == p.most
	return p.more
}

// listVersions reads a page of versions. after are those up to the one with this id of the key q.after, if there is an
// id.
func (g *Gateway) listVersions(ctx context.Context, bucket eggs.InodeID, q query, after string) (*versionPage, error) {
	page := &versionPage{most: q.most}
	s, _, err := g.settings(ctx, bucket)
	if err != nil || q.most <= 0 {
		return page, err
	}
	var t tree = now{g.c}
	if s.versioningNow() != "" {
		t = past{g, s}
	}
	begun := q.after
	if after != "" {
		cut := strings.LastIndexByte(strings.TrimSuffix(begun, "/"), '/') + 1
		q.after = begun[:cut] + before(begun[cut:])
	}
	c, err := g.openFor(ctx, t, bucket, q)
	if err != nil {
		return nil, err
	}
	err = c.walk(q, func(key string, group bool, f *found) bool {
		if group {
			if page.full() {
				return false
			}
			page.prefixes = append(page.prefixes, types.CommonPrefix{Prefix: &key})
			page.last = keyVersion{key: key}
			return true
		}
		versions := f.versions
		if versions == nil {
			versions = []version{{id: noVersion, at: f.attr.Mtime, latest: true}}
			versions[0].Attr = f.attr
		}
		from := 0
		if after != "" && key == begun {
			from = indexAfter(versions, after)
		}
		return page.add(key, versions, from)
	})
	return page, err
}

// walkVersions calls f with the versions of each key that has a prefix, until it returns false.
func walkVersions(
	ctx context.Context, g *Gateway, bucket eggs.InodeID, prefix string, f func(key string, all []version) bool,
) error {
	s, _, err := g.settings(ctx, bucket)
	if err != nil || s.versioningNow() == "" {
		return err
	}
	c, err := openAt(ctx, past{g, s}, bucket, prefix, "", listPage)
	if err != nil {
		return err
	}
	return c.walk(query{prefix: prefix}, func(key string, _ bool, found *found) bool { return f(key, found.versions) })
}

// noneFollows takes the place of the next version's id in a marker after the last version of a key.
const noneFollows = "end"

// markerAfter returns a marker that tells the place of versions[i] also once it is deleted, which the id of a null or
// restored version would not. If the versions are not in the order of their times, because one was restored or a mount
// has moved an older directory in, it names the next version too.
func markerAfter(versions []version, i int) string {
	t, rest := versions[i].position(), versions[i+1:]
	ordered := !slices.ContainsFunc(versions[:i], func(v version) bool { return v.at < t }) &&
		!slices.ContainsFunc(rest, func(v version) bool { return v.at >= t })
	switch {
	case ordered && len(rest) == 0:
		return versions[i].id
	case ordered:
		return idOfTime(t)
	case len(rest) == 0:
		return idOfTime(t) + "." + noneFollows
	}
	return idOfTime(t) + "." + rest[0].id
}

// indexAfter returns the index of the version that follows the one with an id or a marker, which may be gone since.
func indexAfter(versions []version, marker string) int {
	id, next, _ := strings.Cut(marker, ".")
	if next == noneFollows {
		return len(versions)
	}
	if i := slices.IndexFunc(versions, is(next)); i >= 0 {
		return i
	}
	t, _ := timeOf(id)
	if i := slices.IndexFunc(versions, func(v version) bool { return is(id)(v) || v.position() == t }); i >= 0 {
		return i + 1
	}
	i := len(versions)
	for i > 0 && versions[i-1].at < t {
		i--
	}
	return i
}

// ListObjectVersions lists a page of the versions that are kept, newest first for each key.
func (g *Gateway) ListObjectVersions(ctx context.Context, in *s3.ListObjectVersionsInput) (
	out s3response.ListVersionsResult, err error,
) {
	bucket, err := g.bucket(ctx, *in.Bucket)
	if err != nil {
		return out, err
	}
	if value(in.VersionIdMarker) != "" && value(in.KeyMarker) == "" {
		return out, s3err.APIError{
			Code: "InvalidArgument", HTTPStatusCode: http.StatusBadRequest,
			Description: "A version-id marker cannot be specified without a key marker.",
		}
	}
	page, err := g.listVersions(ctx, bucket, query{
		prefix: kept(in.Prefix), delimiter: value(in.Delimiter), after: fromMarker(kept(in.KeyMarker)),
		most: int(value(in.MaxKeys)),
	}, value(in.VersionIdMarker))
	if err != nil {
		return out, g.fail(err)
	}
	owner, err := g.ownerOf(ctx, bucket)
	if err != nil {
		return out, g.fail(err)
	}
	most := value(in.MaxKeys)
	out = s3response.ListVersionsResult{
		Name: in.Bucket, Prefix: new(value(in.Prefix)), Delimiter: pointer(value(in.Delimiter)),
		KeyMarker: pointer(value(in.KeyMarker)), VersionIdMarker: pointer(value(in.VersionIdMarker)),
		MaxKeys: &most, IsTruncated: &page.more, CommonPrefixes: page.prefixes,
	}
	if page.more {
		out.NextKeyMarker, out.NextVersionIdMarker = pointer(markerOf(page.last.key)), pointer(page.last.id)
	}
	for i := range page.versions {
		v := &page.versions[i]
		when := v.at.Std()
		if v.deleted() {
			out.DeleteMarkers = append(out.DeleteMarkers, s3response.DeleteMarkerEntry{
				Key: &v.key, VersionId: &v.id, IsLatest: &v.latest, LastModified: &when, Owner: owner,
			})
			continue
		}
		tag, sum := etagOf(v.Attr), checksumOf(v.Attr)
		when = v.Attr.Mtime.Std()
		o := s3response.ObjectVersion{
			Key: &v.key, VersionId: &v.id, IsLatest: &v.latest, LastModified: &when, ETag: &tag, Size: &v.Attr.Size,
			Owner: owner, StorageClass: types.ObjectVersionStorageClassStandard,
		}
		if sum.Value != "" {
			o.ChecksumAlgorithm, o.ChecksumType = []types.ChecksumAlgorithm{sum.Algorithm}, sum.Type
		}
		out.Versions = append(out.Versions, o)
	}
	return out, nil
}
