package gateway

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// codeOf returns S3's name of an error.
func codeOf(err error) string {
	if s3, ok := errors.AsType[s3err.S3Error](err); ok {
		return s3.BaseError().Code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// sumOf returns the checksum of a body.
func sumOf(t *testing.T, a types.ChecksumAlgorithm, body string) string {
	t.Helper()
	r, err := newSummed(strings.NewReader(body), checksum{}, a)
	require.NoError(t, err)
	if _, err := io.Copy(io.Discard, r); err != nil {
		t.Fatal(err)
	}
	return r.by[a]()
}

// stored returns two parts of an upload as they are stored, the first of which is just large enough.
func stored(t *testing.T, u *upload) (parts []part, asked []types.CompletedPart) {
	t.Helper()
	kept := u.algorithm
	if kept == "" {
		kept = types.ChecksumAlgorithmCrc64nvme
	}
	for i, body := range []string{"one", "two"} {
		id := eggs.MakeInodeID(eggs.KindFile, uint64(i+1))
		etag := strings.Repeat(string('a'+rune(i)), 32)
		sum := checksum{kept, types.ChecksumTypeFullObject, sumOf(t, kept, body)}
		a := &client.Attr{ID: id, Size: 5 << 20 >> (10 * i), Xattrs: map[string][]byte{
			etagAttr: validFor(id, etag), checksumAttr: validFor(id, sum.String()),
		}}
		parts = append(parts, part{int32(i + 1), a})
		q := types.CompletedPart{PartNumber: pointer(int32(i + 1)), ETag: &etag}
		if u.algorithm != "" {
			*sumField(&q, kept) = &sum.Value
		}
		asked = append(asked, q)
	}
	return parts, asked
}

// TestCompleteChecks: what a client says of its parts must be so, and each mistake has S3's error.
func TestCompleteChecks(t *testing.T) {
	crc := upload{id: "u", algorithm: types.ChecksumAlgorithmCrc32, sumType: types.ChecksumTypeComposite}
	none := upload{id: "u"}
	for name, c := range map[string]struct {
		upload
		change func(in *s3.CompleteMultipartUploadInput, parts []types.CompletedPart, stored []part)
		want   string
	}{
		"right": {crc, func(*s3.CompleteMultipartUploadInput, []types.CompletedPart, []part) {}, ""},
		"one part": {crc, func(in *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			in.MultipartUpload.Parts = p[1:]
		}, ""},
		"order": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, s []part) {
			p[0], p[1] = p[1], p[0]
			s[1].attr.Size = 5 << 20
		}, "InvalidPartOrder"},
		"twice": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[1] = p[0]
		}, "InvalidPartOrder"},
		"number": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].PartNumber = pointer(int32(-1))
		}, "InvalidArgument"},
		"missing": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[1].PartNumber = pointer(int32(3))
		}, "InvalidPart"},
		"ETag": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[1].ETag = p[0].ETag
		}, "InvalidPart"},
		"no ETag": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[1].ETag = nil
		}, "MalformedXML"},
		"small": {crc, func(_ *s3.CompleteMultipartUploadInput, _ []types.CompletedPart, s []part) {
			s[0].attr.Size--
		}, "EntityTooSmall"},
		"size": {crc, func(in *s3.CompleteMultipartUploadInput, _ []types.CompletedPart, _ []part) {
			in.MpuObjectSize = pointer(int64(1))
		}, "InvalidRequest"},
		"type": {crc, func(in *s3.CompleteMultipartUploadInput, _ []types.CompletedPart, _ []part) {
			in.ChecksumType = types.ChecksumTypeFullObject
		}, "InvalidRequest"},
		"no checksum": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].ChecksumCRC32 = nil
		}, ""},
		"two checksums": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].ChecksumCRC32C = p[0].ChecksumCRC32
		}, "InvalidArgument"},
		"other checksum": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].ChecksumCRC32, p[0].ChecksumCRC32C = nil, p[0].ChecksumCRC32
		}, "BadDigest"},
		"wrong checksum": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].ChecksumCRC32 = p[1].ChecksumCRC32
		}, "InvalidPart"},
		"no such checksum": {crc, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].ChecksumCRC32 = pointer("x")
		}, "InvalidArgument"},
		"whole": {crc, func(in *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			in.ChecksumCRC32 = p[0].ChecksumCRC32
		}, "BadDigest"},
		"checksum not asked for": {none, func(_ *s3.CompleteMultipartUploadInput, p []types.CompletedPart, _ []part) {
			p[0].ChecksumCRC32 = pointer("AAAAAA==")
		}, "InvalidPart"},
	} {
		parts, asked := stored(t, &c.upload)
		in := completion("a", "u", asked...)
		c.change(in, asked, parts)
		_, err := planOf(&c.upload, parts, in)
		if code := codeOf(err); code != c.want {
			t.Errorf("%s: %q", name, code)
		}
	}
}

// TestJoinedSums: the checksum of an object is that of its bytes, or that of its parts' checksums.
func TestJoinedSums(t *testing.T) {
	for _, a := range types.ChecksumAlgorithm("").Values() {
		for _, kind := range types.ChecksumType("").Values() {
			crc := strings.HasPrefix(string(a), "CRC")
			if kind == types.ChecksumTypeFullObject && !crc || kind == types.ChecksumTypeComposite && a == "CRC64NVME" {
				continue // S3 has none
			}
			var parts []partSum
			for _, body := range []string{"one", "", "three"} {
				parts = append(parts, partSum{sumOf(t, a, body), int64(len(body))})
			}
			got, err := joinSums(&upload{algorithm: a, sumType: kind}, parts)
			if err != nil || got.Algorithm != a || got.Type != kind {
				t.Errorf("%s %s: %v, %v", a, kind, got, err)
			}
			if whole := sumOf(t, a, "onethree"); kind == types.ChecksumTypeFullObject && got.Value != whole {
				t.Errorf("%s: %s, and not %s", a, got.Value, whole)
			}
			if kind == types.ChecksumTypeComposite && !strings.HasSuffix(got.Value, "-3") {
				t.Errorf("%s: %s", a, got.Value)
			}
		}
	}
}

// TestPartSizes: an object knows where its parts are, unless they have too many sizes to note.
func TestPartSizes(t *testing.T) {
	id := eggs.MakeInodeID(eggs.KindFile, 1)
	for want, sizes := range map[string][]int64{
		"5": {5}, "5,6*2,5": {5, 6, 6, 5}, "8*10000": slices.Repeat([]int64{8}, maxParts), "7*2,0": {7, 7, 0},
	} {
		what, sum := &plan{}, int64(0)
		for i, s := range sizes {
			what.Parts = append(what.Parts, planPart{Number: int32(i + 1), Size: s})
			sum += s
		}
		if got := what.sizes(); got != want {
			t.Errorf("%s, and not %s", got, want)
		}
		a := &client.Attr{ID: id, Size: sum, Xattrs: what.xattrs(id, "u", nil)}
		if by, got := partsOf(a); by != "u" || !slices.Equal(got, sizes) {
			t.Errorf("%s: %s %v", want, by, got)
		}
		offset, size, count, ok := partRange(a, int32(len(sizes)))
		if !ok || size != sizes[len(sizes)-1] || offset+size != sum || int(count) != len(sizes) {
			t.Errorf("%s: the last part is %d at %d, %d", want, size, offset, count)
		}
	}
	many := &plan{}
	for i := range 2000 {
		many.Parts = append(many.Parts, planPart{Size: int64(i)})
	}
	a := &client.Attr{ID: id, Xattrs: many.xattrs(id, "u", nil)}
	if by, sizes := partsOf(a); by != "u" || sizes != nil {
		t.Errorf("%s %v", by, sizes)
	}
}
