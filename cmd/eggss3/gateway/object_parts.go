package gateway

import (
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/internal/model/fileattr"
)

// partSumsAttr has the checksums of an object's parts, if its upload named an algorithm and they take no more than
// maxPartSums bytes. That leaves most of an inode's attribute space to tags.
const (
	partSumsAttr = fileattr.S3PartChecksums
	maxPartSums  = 1024
)

// partChecksum returns the checksum of part n of an object, which is empty if it is not known.
func partChecksum(a *client.Attr, n int32) checksum {
	sums := strings.Split(valid(a, partSumsAttr), ",")
	if int(n) > len(sums) || sums[n-1] == "" {
		return checksum{}
	}
	c := checksumOf(a)
	c.Value = sums[n-1]
	return c
}

// objectParts returns the page of an object's parts that a request asks for, and their number. It returns nil for an
// object that was not uploaded in parts, and an S3 error.
func objectParts(a *client.Attr, in *s3.GetObjectAttributesInput) (page *s3response.ObjectParts, count int, err error) {
	_, sizes := partsOf(a)
	if len(sizes) == 0 {
		return nil, 0, nil
	}
	page = &s3response.ObjectParts{MaxParts: partsPage}
	if in.MaxParts != nil {
		page.MaxParts = int(*in.MaxParts)
	}
	if marker := value(in.PartNumberMarker); marker != "" {
		if page.PartNumberMarker, err = strconv.Atoi(marker); err != nil || page.PartNumberMarker < 0 {
			e := s3err.GetAPIError(s3err.ErrInvalidRequest)
			e.Description = "x-amz-part-number-marker must be a part number."
			return nil, 0, e
		}
	}
	from := min(page.PartNumberMarker, len(sizes))
	to := min(from+page.MaxParts, len(sizes))
	for i := from; i < to; i++ {
		p := types.ObjectPart{PartNumber: new(int32(i + 1)), Size: &sizes[i]}
		partChecksum(a, *p.PartNumber).put(&p)
		page.Parts = append(page.Parts, p)
	}
	page.NextPartNumberMarker, page.IsTruncated = to, to < len(sizes)
	return page, len(sizes), nil
}
