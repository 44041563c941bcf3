package gateway

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
)

// uploadVersion is the version of the UUIDs that uploads are named by: they sort by time.
const uploadVersion = 7

// ListParts lists the parts of an upload by their numbers.
func (g *Gateway) ListParts(ctx context.Context, in *s3.ListPartsInput) (out s3response.ListPartsResult, err error) {
	u, err := g.upload(ctx, value(in.Bucket), value(in.Key), value(in.UploadId))
	if err != nil {
		return out, err
	}
	after := 0
	if marker := value(in.PartNumberMarker); marker != "" {
		if after, err = strconv.Atoi(marker); err != nil {
			return out, s3err.GetInvalidArgMaxLimiter("part-number-marker", marker)
		}
	}
	limit := int(value(in.MaxParts))
	parts, err := g.parts(ctx, u, after, limit+1)
	if err != nil {
		return out, g.fail(err)
	}
	out = s3response.ListPartsResult{
		Bucket: *in.Bucket, Key: u.key, UploadID: u.id, StorageClass: types.StorageClassStandard,
		Initiator: s3response.Initiator{ID: u.initiator}, Owner: s3response.Owner{ID: u.initiator},
		PartNumberMarker: after, MaxParts: limit, IsTruncated: len(parts) > limit,
		ChecksumAlgorithm: cmp.Or(u.algorithm, "null"), ChecksumType: cmp.Or(u.sumType, "null"), // S3's word
	}
	for _, p := range parts[:min(len(parts), limit)] {
		row := s3response.Part{
			PartNumber: int(p.number), LastModified: modified(p.attr), ETag: etagOf(p.attr), Size: p.attr.Size,
		}
		if u.algorithm != "" {
			checksumOf(p.attr).put(&row)
		}
		out.Parts = append(out.Parts, row)
		out.NextPartNumberMarker = int(p.number)
	}
	return out, nil
}

// ListMultipartUploads lists the uploads of a bucket by their keys, and those of one key by their age.
func (g *Gateway) ListMultipartUploads(ctx context.Context, in *s3.ListMultipartUploadsInput) (
	out s3response.ListMultipartUploadsResult, err error,
) {
	bucket, err := g.bucket(ctx, value(in.Bucket))
	if err != nil {
		return out, err
	}
	all, err := g.uploads(ctx, bucket)
	if err != nil {
		return out, g.fail(err)
	}
	out = s3response.ListMultipartUploadsResult{
		Bucket: *in.Bucket, Prefix: value(in.Prefix), Delimiter: value(in.Delimiter),
		MaxUploads: int(value(in.MaxUploads)), KeyMarker: value(in.KeyMarker), UploadIDMarker: value(in.UploadIdMarker),
	}
	if all, err = uploadsAfter(all, out.KeyMarker, out.UploadIDMarker); err != nil {
		return out, err
	}
	showUploads(&out, all)
	return out, nil
}

// uploads returns the uploads of a bucket that a request may see, by key and age.
func (g *Gateway) uploads(ctx context.Context, bucket eggs.InodeID) (all []*upload, err error) {
	base, err := g.c.Lookup(ctx, bucket, hidden)
	var dirs []client.Entry
	if err == nil {
		dirs, err = g.c.Subdirectories(ctx, base.Target)
	}
	for i := range dirs {
		if u := uploadOf(bucket, base.Target, &dirs[i]); u != nil && u.isOpenTo(ctx) {
			all = append(all, u)
		}
	}
	slices.SortFunc(all, func(a, b *upload) int {
		return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.id, b.id))
	})
	return all, unlessGone(err)
}

// uploadsAfter returns what follows the last upload of the page before. That one may have ended meanwhile; an id that
// was never the last of such a page is refused.
func uploadsAfter(all []*upload, key, id string) ([]*upload, error) {
	if key == "" {
		return all, nil
	}
	next := slices.IndexFunc(all, func(u *upload) bool { return u.key > key })
	if next < 0 {
		next = len(all)
	}
	if id == "" {
		return all[next:], nil
	}
	bad := s3err.GetInvalidArgumentErr(s3err.InvalidArgUploadIdMarker, id)
	if i := slices.IndexFunc(all, func(u *upload) bool { return u.id == id }); i >= 0 {
		if u := all[i]; u.key == key || next < len(all) && u.key == all[next].key {
			return all[i+1:], nil
		}
		return nil, bad
	}
	if !isUploadID(id) {
		return nil, bad
	}
	for next > 0 && all[next-1].key == key && all[next-1].id > id {
		next--
	}
	return all[next:], nil
}

// showUploads fills a page of a list with the uploads that it asks for.
func showUploads(out *s3response.ListMultipartUploadsResult, all []*upload) {
	var lastID string
	common := ""
	if d := out.Delimiter; d != "" && strings.HasSuffix(out.KeyMarker, d) {
		common = out.KeyMarker // the last page ended with all keys that begin so
	}
	for _, u := range all {
		rest, ok := strings.CutPrefix(u.key, out.Prefix)
		if !ok || common != "" && strings.HasPrefix(u.key, common) {
			continue
		}
		if len(out.Uploads)+len(out.CommonPrefixes) == out.MaxUploads {
			out.IsTruncated = out.MaxUploads > 0
			break
		}
		out.NextKeyMarker, lastID = u.key, u.id
		if dir, _, cut := strings.Cut(rest, out.Delimiter); cut && out.Delimiter != "" {
			common = out.Prefix + dir + out.Delimiter
			out.CommonPrefixes = append(out.CommonPrefixes, s3response.CommonPrefix{Prefix: common})
			out.NextKeyMarker = common
			continue
		}
		out.Uploads = append(out.Uploads, s3response.Upload{
			Key: u.key, UploadID: u.id, Initiated: u.begun.Std(), StorageClass: types.StorageClassStandard,
			Initiator: s3response.Initiator{ID: u.initiator}, Owner: s3response.Owner{ID: u.initiator},
			ChecksumAlgorithm: u.algorithm, ChecksumType: u.sumType,
		})
	}
	if !out.IsTruncated {
		out.NextKeyMarker, lastID = "", ""
	}
	out.NextUploadIDMarker = lastID
}
