package gateway

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/crc64nvme"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"

	"eggsfs/client"
)

// checksum is what an object's x-amz-checksum headers say.
type checksum struct {
	Algorithm types.ChecksumAlgorithm
	Type      types.ChecksumType
	Value     string // in Base64
}

func (c checksum) String() string { return fmt.Sprintf("%s %s %s", c.Algorithm, c.Type, c.Value) }

// checksumOf returns the checksum of an object, which is empty if it has none.
func checksumOf(a *client.Attr) (c checksum) {
	if s := strings.Split(valid(a, checksumAttr), " "); len(s) == 3 {
		c = checksum{types.ChecksumAlgorithm(s[0]), types.ChecksumType(s[1]), s[2]}
	}
	return c
}

// put enters the checksum in an answer, in the field for its algorithm.
func (c checksum) put(answer any) {
	if f := sumField(answer, c.Algorithm); f != nil {
		*f = &c.Value
	}
}

// sumField returns the field of a request or an answer that has the checksum of an algorithm, or nil.
func sumField(v any, a types.ChecksumAlgorithm) **string {
	f := reflect.ValueOf(v).Elem().FieldByName("Checksum" + string(a))
	if !f.IsValid() {
		return nil
	}
	p, _ := f.Addr().Interface().(**string)
	return p
}

// givenSum returns the checksum that a client gives for a body. It has no value yet if that follows the body.
func givenSum(request any, body io.Reader) checksum {
	if t, ok := body.(middlewares.ChecksumReader); ok && t.Algorithm() != "" {
		return checksum{Algorithm: types.ChecksumAlgorithm(strings.ToUpper(t.Algorithm()))}
	}
	for _, a := range types.ChecksumAlgorithm("").Values() {
		if f := sumField(request, a); f != nil && *f != nil {
			return checksum{Algorithm: a, Value: **f}
		}
	}
	return checksum{}
}

func hashType(a types.ChecksumAlgorithm) utils.HashType {
	return utils.HashType(strings.ToLower(string(a)))
}

// summed reads a body and knows its checksums at the end.
type summed struct {
	io.Reader
	md5 func() []byte
	by  map[types.ChecksumAlgorithm]func() string
}

// newSummed reads body, which fails at its end unless it has the given checksum. kept is another one to calculate.
func newSummed(body io.Reader, given checksum, kept types.ChecksumAlgorithm) (*summed, error) {
	s := &summed{by: make(map[types.ChecksumAlgorithm]func() string)}
	if t, ok := body.(middlewares.ChecksumReader); ok && t.Algorithm() != "" { // of a trailer, which it checks itself
		s.by[types.ChecksumAlgorithm(strings.ToUpper(t.Algorithm()))] = t.Checksum
	}
	s.Reader, s.md5 = withMD5(body)
	for _, a := range []types.ChecksumAlgorithm{given.Algorithm, kept} {
		if a == "" || s.by[a] != nil {
			continue
		}
		if a == types.ChecksumAlgorithmCrc64nvme && (a != given.Algorithm || given.Value == "") {
			crc := crc64nvme.New() // ten times as fast as that of a HashReader
			s.Reader = io.TeeReader(s.Reader, crc)
			s.by[a] = func() string { return base64.StdEncoding.EncodeToString(crc.Sum(nil)) }
			continue
		}
		want := ""
		if a == given.Algorithm {
			want = given.Value
		}
		h, err := utils.NewHashReader(s.Reader, want, hashType(a))
		if err != nil {
			return nil, err
		}
		s.by[a], s.Reader = h.Sum, h
	}
	return s, nil
}

// withMD5 returns a reader of body, and a function for the MD5 of what that has read. A body that verifies Content-MD5
// already calculates it.
func withMD5(body io.Reader) (io.Reader, func() []byte) {
	if verifier, ok := body.(*utils.HashReader); ok && verifier.Type() == utils.HashTypeContentMD5 {
		return body, func() []byte {
			sum, _ := base64.StdEncoding.DecodeString(verifier.Sum()) // which has encoded it
			return sum
		}
	}
	h := &asyncHash{Hash: md5.New()}
	return io.TeeReader(body, h), func() []byte { return h.Sum(nil) }
}
