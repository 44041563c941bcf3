package gateway

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"strings"

	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// maxFolderData is how many bytes an object may have whose key ends with a slash. They are kept in the directory's
// ETag attribute, so that one change stores both. In Base64 they take a third of an inode's attributes.
const maxFolderData = 1024

// readFolderData reads the body of such an object. It returns an S3 error.
func readFolderData(b *body) ([]byte, error) {
	tooLong := s3err.GetAPIError(s3err.ErrDirectoryObjectContainsData)
	tooLong.Description = fmt.Sprintf("A key that ends with a slash is a directory, which holds at most %d bytes.",
		maxFolderData)
	if !b.most && b.length > maxFolderData {
		return nil, tooLong
	}
	data, err := io.ReadAll(io.LimitReader(b, maxFolderData+1))
	if err == nil && len(data) > maxFolderData {
		err = tooLong
	}
	return data, err
}

// folderETag returns the ETag attribute of a directory that is an object.
func folderETag(dir eggs.InodeID, data []byte) []byte {
	sum := md5.Sum(data)
	value := hex.EncodeToString(sum[:])
	if len(data) > 0 {
		value += ":" + base64.RawURLEncoding.EncodeToString(data)
	}
	return validFor(dir, value)
}

// folderData returns the contents of a directory that is an object.
func folderData(a *client.Attr) []byte {
	_, encoded, _ := strings.Cut(valid(a, etagAttr), ":")
	data, _ := base64.RawURLEncoding.DecodeString(encoded) // a mount may write anything; what can be read counts
	return data
}

// folderSum calculates a checksum of those contents. The stored one may be that of a concurrent put.
func folderSum(a *client.Attr, c checksum) checksum {
	s, err := newSummed(bytes.NewReader(folderData(a)), checksum{}, c.Algorithm)
	if err != nil || c.Algorithm == "" {
		return checksum{}
	}
	_, _ = io.Copy(io.Discard, s) // it reads from memory, and compares nothing
	c.Value = s.by[c.Algorithm]()
	return c
}

// sizeOf returns the size of an object, in bytes.
func sizeOf(a *client.Attr) int64 {
	if a.ID.IsDir() {
		return int64(len(folderData(a)))
	}
	return a.Size
}
