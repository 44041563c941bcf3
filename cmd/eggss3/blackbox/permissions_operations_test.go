package blackbox

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"
	"golang.org/x/sys/unix"
)

// judgedOperation is a request, and the system calls that docs/reference/s3.md equates with it.
type judgedOperation struct {
	name    string
	changes bool
	mount   func(*trial) error
	s3      func(*trial, *minio.Core) error
}

const getOld = "get of the old version"

// judgedOperations begins with the old version, since the others may add versions.
var judgedOperations = []judgedOperation{
	{getOld, false, func(x *trial) error {
		_, err := os.ReadFile(x.path("d/.snapshot/" + x.oldTime + "/f"))
		return err
	}, func(x *trial, c *minio.Core) error { return x.get(c, x.oldID) }},
	{"get", false, (*trial).cat, func(x *trial, c *minio.Core) error { return x.get(c, "") }},
	{"presigned get", false, (*trial).cat, (*trial).getPresigned},
	{"head", false, (*trial).cat, func(x *trial, c *minio.Core) error {
		_, err := c.StatObject(x.Context(), x.name, judgedKey, minio.StatObjectOptions{})
		return err
	}},
	{"get of tags", false, (*trial).cat, func(x *trial, c *minio.Core) error {
		_, err := c.GetObjectTagging(x.Context(), x.name, judgedKey, minio.GetObjectTaggingOptions{})
		return err
	}},
	{"copy from it", false, (*trial).cat, func(x *trial, c *minio.Core) error {
		return x.copy(c, x.name+"/"+judgedKey, openBucket+"/"+rand.Text())
	}},
	{"copy of a part from it", false, (*trial).cat, (*trial).copyPart},
	{"list of d", false, func(x *trial) error { return x.ls("d") }, func(x *trial, c *minio.Core) error {
		return x.list(c, "d/")
	}},
	{"list of the bucket", false, func(x *trial) error { return x.ls("", "d") }, func(x *trial, c *minio.Core) error {
		return x.list(c, "")
	}},
	{"put of a new file", true, cp("d/new"), put("d/new")},
	{"put over it", true, cp(judgedKey), put(judgedKey)},
	{"put in a new directory", true, func(x *trial) error {
		return cmp.Or(os.Mkdir(x.path("d/new"), 0o755), cp("d/new/f")(x))
	}, put("d/new/f")},
	{"put of a folder", true, func(x *trial) error { return os.Mkdir(x.path("d/new"), 0o755) }, put("d/new/")},
	{"upload of a new file", true, cp("d/new"), upload("d/new")},
	{"upload over it", true, cp(judgedKey), upload(judgedKey)},
	{"copy over it", true, cp(judgedKey), func(x *trial, c *minio.Core) error {
		source := rand.Text()
		_, err := c.PutObject(x.Context(), openBucket, source, strings.NewReader("x"), 1, "", "", minio.PutObjectOptions{})
		return cmp.Or(err, x.copy(c, openBucket+"/"+source, x.name+"/"+judgedKey))
	}},
	{"put of tags", true, func(x *trial) error {
		return unix.Setxattr(x.path(judgedKey), "user.tag", []byte("x"), 0)
	}, func(x *trial, c *minio.Core) error {
		set, _ := tags.MapToObjectTags(map[string]string{"a": "b"})
		return c.PutObjectTagging(x.Context(), x.name, judgedKey, set, minio.PutObjectTaggingOptions{})
	}},
	{"delete", true, (*trial).rm, func(x *trial, c *minio.Core) error {
		return c.RemoveObject(x.Context(), x.name, judgedKey, minio.RemoveObjectOptions{})
	}},
	{"batch delete", true, (*trial).rm, (*trial).deleteBatch},
}

func (x *trial) cat() error { _, err := os.ReadFile(x.path(judgedKey)); return err }
func (x *trial) rm() error  { return unix.Unlink(x.path(judgedKey)) }

// ls is ls -l.
func (x *trial) ls(dirs ...string) error {
	for _, dir := range dirs {
		if _, err := os.ReadDir(x.path(dir)); err != nil {
			return err
		}
	}
	_, err := os.Lstat(x.path(judgedKey))
	return err
}

func cp(key string) func(*trial) error {
	return func(x *trial) error {
		flags := os.O_WRONLY | os.O_TRUNC
		if key != judgedKey { // with O_CREAT, the result would depend on fs.protected_regular
			flags |= os.O_CREATE
		}
		f, err := os.OpenFile(x.path(key), flags, 0o644)
		if err == nil {
			_, err = f.WriteString("x")
			err = errors.Join(err, f.Close())
		}
		return err
	}
}

func (x *trial) get(c *minio.Core, version string) error {
	body, _, _, err := c.GetObject(x.Context(), x.name, judgedKey, minio.GetObjectOptions{VersionID: version})
	if err != nil {
		return err
	}
	return body.Close()
}

func (x *trial) getPresigned(c *minio.Core) error {
	url, err := c.PresignedGetObject(x.Context(), x.name, judgedKey, time.Hour, nil)
	if err != nil {
		return err
	}
	r, err := http.Get(url.String())
	if err != nil {
		return err
	}
	if r.Body.Close(); r.StatusCode != http.StatusOK {
		return minio.ErrorResponse{StatusCode: r.StatusCode, Code: r.Status}
	}
	return nil
}

// list counts an omitted key as a denial.
func (x *trial) list(c *minio.Core, prefix string) error {
	page, err := c.ListObjectsV2(x.name, prefix, "", "", "", 10)
	if err == nil && !slices.ContainsFunc(page.Contents, func(o minio.ObjectInfo) bool { return o.Key == judgedKey }) {
		if prefix != "" {
			return errors.New("the list lacks the key, and was not refused")
		}
		return fs.ErrPermission
	}
	return err
}

func put(key string) func(*trial, *minio.Core) error {
	return func(x *trial, c *minio.Core) error {
		content := "x"
		if strings.HasSuffix(key, "/") {
			content = ""
		}
		_, err := c.PutObject(x.Context(), x.name, key, strings.NewReader(content), int64(len(content)), "", "",
			minio.PutObjectOptions{})
		return err
	}
}

func upload(key string) func(*trial, *minio.Core) error {
	return func(x *trial, c *minio.Core) error {
		id, err := c.NewMultipartUpload(x.Context(), x.name, key, minio.PutObjectOptions{})
		if err != nil {
			return err
		}
		part, err := c.PutObjectPart(x.Context(), x.name, key, id, 1, strings.NewReader("x"), 1,
			minio.PutObjectPartOptions{})
		if err == nil {
			_, err = c.CompleteMultipartUpload(x.Context(), x.name, key, id,
				[]minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}, minio.PutObjectOptions{})
		}
		return err
	}
}

func (x *trial) copy(c *minio.Core, from, to string) error {
	var source minio.CopySrcOptions
	var target minio.CopyDestOptions
	source.Bucket, source.Object, _ = strings.Cut(from, "/")
	target.Bucket, target.Object, _ = strings.Cut(to, "/")
	_, err := c.Client.CopyObject(x.Context(), target, source)
	return err
}

func (x *trial) copyPart(c *minio.Core) error {
	id, err := c.NewMultipartUpload(x.Context(), openBucket, "parts", minio.PutObjectOptions{})
	if err != nil {
		return errors.New(err.Error()) // no denial
	}
	_, err = c.CopyObjectPart(x.Context(), x.name, judgedKey, openBucket, "parts", id, 1, 0, 1, nil)
	return cmp.Or(c.AbortMultipartUpload(x.Context(), openBucket, "parts", id), err)
}

func (x *trial) deleteBatch(c *minio.Core) (err error) {
	keys := make(chan minio.ObjectInfo, 1)
	keys <- minio.ObjectInfo{Key: judgedKey}
	close(keys)
	for failure := range c.RemoveObjects(x.Context(), x.name, keys, minio.RemoveObjectsOptions{}) {
		if err = failure.Err; minio.ToErrorResponse(err).Code == "AccessDenied" {
			err = fs.ErrPermission
		}
	}
	return err
}
