package gateway

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// partsAttr is, of an object that was uploaded in parts, the upload, the sizes of its parts and the inode for which
// they hold: "UPLOAD 8388608*9,1234 INODE". The sizes are missing if there are too many different ones.
const (
	partsAttr    = fileattr.S3Parts
	maxPartSizes = 1024 // bytes; parts have one size but for the last, as all clients make them
)

// planOf checks what a client says of the parts of its upload, and returns the plan for the object. It returns an S3
// error.
func planOf(u *upload, parts []part, in *s3.CompleteMultipartUploadInput) (*plan, error) {
	if in.ChecksumType != "" && in.ChecksumType != u.sumType {
		return nil, s3err.GetChecksumTypeMismatchOnMpErr(cmp.Or(u.sumType, "null"))
	}
	there := make(map[int32]part, len(parts))
	for _, p := range parts {
		there[p.number] = p
	}
	what := &plan{}
	var sums []partSum
	var size int64
	asked := in.MultipartUpload.Parts
	for i := range asked {
		q := &asked[i]
		p, err := askedPart(u, there, q, len(what.Parts) > 0 && value(q.PartNumber) <= what.Parts[i-1].Number)
		if err != nil {
			return nil, err
		}
		if i < len(asked)-1 && p.attr.Size < backend.MinPartSize {
			return nil, s3err.GetEntityTooSmallErr(p.attr.Size, backend.MinPartSize)
		}
		sum := checksumOf(p.attr)
		if err := checkPartSum(u, sum, q); err != nil {
			return nil, err
		}
		size += p.attr.Size
		what.Parts = append(what.Parts, planPart{Number: p.number, ID: p.attr.ID, Size: p.attr.Size})
		if u.algorithm != "" {
			what.Parts[i].Sum = sum.Value
		}
		sums = append(sums, partSum{sum.Value, p.attr.Size})
	}
	if want := in.MpuObjectSize; want != nil && *want != size {
		return nil, s3err.GetIncorrectMpObjectSizeErr(size, *want)
	}
	var err error
	if what.ETag, err = backend.ComputeMultipartETagFromPartETags(u.id, asked); err != nil {
		return nil, err
	}
	what.ETag = strings.Trim(what.ETag, `"`)
	if what.Sum, err = joinSums(u, sums); err != nil {
		return nil, err
	}
	return what, checkWholeSum(u, what, in)
}

// askedPart returns the part that a client names, if it is there.
func askedPart(u *upload, there map[int32]part, q *types.CompletedPart, early bool) (part, error) {
	if q.PartNumber == nil || q.ETag == nil {
		return part{}, s3err.GetAPIError(s3err.ErrMalformedXML)
	}
	number := *q.PartNumber
	switch {
	case number < 1:
		return part{}, s3err.GetInvalidArgumentErr(s3err.InvalidArgCompleteMpPartNumber, strconv.Itoa(int(number)))
	case early:
		return part{}, s3err.GetAPIError(s3err.ErrInvalidPartOrder)
	}
	p, ok := there[number]
	if !ok || !backend.AreEtagsSame(etagOf(p.attr), *q.ETag) {
		return part{}, s3err.GetInvalidPartErr(u.id, number, *q.ETag)
	}
	return p, nil
}

// checkPartSum checks the checksum that a client gives for a part. It may omit it, since the ETag names the part.
func checkPartSum(u *upload, have checksum, q *types.CompletedPart) error {
	var given []checksum
	var shown strings.Builder
	for _, a := range types.ChecksumAlgorithm("").Values() {
		if v := value(*sumField(q, a)); v != "" {
			given = append(given, checksum{Algorithm: a, Value: v})
			fmt.Fprintf(&shown, "%s:%s;", a, v)
		}
	}
	invalid := s3err.GetInvalidPartErr(u.id, *q.PartNumber, *q.ETag)
	switch {
	case len(given) > 1:
		return s3err.GetInvalidArgumentErr(s3err.InvalidArgChecksumPart, shown.String())
	case len(given) == 0:
		return nil
	case u.algorithm == "":
		return invalid
	}
	switch got := given[0]; {
	case !utils.IsValidChecksum(got.Value, got.Algorithm):
		return s3err.GetInvalidArgumentErr(s3err.InvalidArgChecksumPart, got.Value)
	case got.Algorithm != u.algorithm:
		return badRequest("BadDigest", "The %s you specified for part %d did not match what we received.",
			got.Algorithm, *q.PartNumber)
	case got.Value != have.Value:
		return invalid
	}
	return nil
}

// badRequest is an error in S3's words about a checksum of a part.
func badRequest(code, text string, a types.ChecksumAlgorithm, number int32) error {
	return s3err.APIError{
		Code: code, HTTPStatusCode: http.StatusBadRequest,
		Description: fmt.Sprintf(text, strings.ToLower(string(a)), number),
	}
}

// checkWholeSum checks the checksum that a client gives for the object.
func checkWholeSum(u *upload, what *plan, in *s3.CompleteMultipartUploadInput) error {
	if u.algorithm == "" {
		return nil
	}
	given := value(*sumField(in, u.algorithm))
	if given != "" && given != what.Sum.Value && given+fmt.Sprintf("-%d", len(what.Parts)) != what.Sum.Value {
		return s3err.GetChecksumBadDigestErr(u.algorithm)
	}
	return nil
}

// hasETag reports whether an object of some parts has an ETag, with or without quotes.
func hasETag(parts []types.CompletedPart, etag string) bool {
	whole, err := backend.ComputeMultipartETagFromPartETags("", parts)
	return err == nil && strings.Trim(whole, `"`) == strings.Trim(etag, `"`)
}

// fits reports whether a request asks for the same parts as the one that made the plan.
func (w *plan) fits(parts []types.CompletedPart) bool {
	if len(parts) != len(w.Parts) || !hasETag(parts, w.ETag) {
		return false
	}
	for i, p := range parts {
		if value(p.PartNumber) != w.Parts[i].Number {
			return false
		}
	}
	return true
}

// xattrs returns the attributes of the object with this inode. given are those that do not describe the contents.
func (w *plan) xattrs(id eggs.InodeID, upload string, given map[string][]byte) map[string][]byte {
	x := maps.Collect(maps.All(given))
	x[etagAttr] = validFor(id, w.ETag)
	x[checksumAttr] = validFor(id, w.Sum.String())
	x[partsAttr] = validFor(id, upload)
	sizes := upload + " " + w.sizes()
	if len(sizes) <= maxPartSizes {
		addIfFits(x, partsAttr, validFor(id, sizes))
	}
	recordGiven(x, id)
	var sums []string
	for _, p := range w.Parts {
		sums = append(sums, p.Sum)
	}
	if list := strings.Join(sums, ","); sums[0] != "" && len(list) <= maxPartSums {
		addIfFits(x, partSumsAttr, validFor(id, list))
	}
	return x
}

// sizes returns the sizes of the parts, with equal ones together.
func (w *plan) sizes() string {
	var b strings.Builder
	for i := 0; i < len(w.Parts); {
		n := i
		for n < len(w.Parts) && w.Parts[n].Size == w.Parts[i].Size {
			n++
		}
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprint(&b, w.Parts[i].Size)
		if n > i+1 {
			fmt.Fprint(&b, "*", n-i)
		}
		i = n
	}
	return b.String()
}

// partsOf returns the upload that made an object, and the sizes of its parts if they are known.
func partsOf(a *client.Attr) (upload string, sizes []int64) {
	upload, list, _ := strings.Cut(valid(a, partsAttr), " ")
	var sum int64
	for run := range strings.SplitSeq(list, ",") {
		size, times, many := strings.Cut(run, "*")
		if !many {
			times = "1"
		}
		n, err := strconv.ParseInt(size, 10, 64)
		count, err2 := strconv.Atoi(times)
		if err != nil || err2 != nil || count < 1 || count > maxParts-len(sizes) {
			return upload, nil
		}
		for range count {
			sizes = append(sizes, n)
			sum += n
		}
	}
	if sum != a.Size {
		return upload, nil
	}
	return upload, sizes
}

// partRange returns where part n of an object lies, and how many there are. An object that was not uploaded in parts is
// its only part. ok: there is such a part.
func partRange(a *client.Attr, n int32) (offset, size int64, count int32, ok bool) {
	_, sizes := partsOf(a)
	if len(sizes) == 0 {
		return 0, a.Size, 1, n == 1
	}
	if n < 1 || int(n) > len(sizes) {
		return 0, 0, int32(len(sizes)), false
	}
	for _, s := range sizes[:n-1] {
		offset += s
	}
	return offset, sizes[n-1], int32(len(sizes)), true
}
