package gateway

import (
	"cmp"
	"errors"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"

	"eggsfs/eggs"
)

// body is what a client sends for an object. It fails if it is not what the client has announced.
type body struct {
	*summed
	kept   types.ChecksumAlgorithm // of the checksum that the object will have
	length int64                   // bytes
	most   bool                    // it may be shorter
	read   int64
}

// newBody reads from, which has length bytes and the given checksum. kept may be empty for the default.
func newBody(from io.Reader, length int64, given checksum, kept types.ChecksumAlgorithm) (*body, error) {
	b := &body{length: max(length, 0), kept: cmp.Or(kept, types.ChecksumAlgorithmCrc64nvme)}
	_, b.most = from.(interface{ Length() int64 }) // of a form, or in chunks: its end is marked
	var err error
	b.summed, err = newSummed(from, given, b.kept)
	return b, err
}

// Read implements io.Reader. The end is only reached when the body is whole and right.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.summed.Read(p)
	b.read += int64(n)
	ended := errors.Is(err, io.EOF) && !b.most && b.read < b.length
	var s3 s3err.S3Error
	broken := err != nil && !errors.Is(err, io.EOF) && !errors.As(err, &s3) && eggs.KindOf(err) == eggs.Other
	switch {
	case b.most && b.read > b.length:
		err = s3err.GetEntityTooLargeErr(b.read, b.length)
	case ended || broken || b.read > b.length:
		err = s3err.GetAPIError(s3err.ErrIncompleteBody)
	}
	return n, err
}

// sum returns the checksum of what was read.
func (b *body) sum() checksum {
	return checksum{b.kept, types.ChecksumTypeFullObject, b.by[b.kept]()}
}
