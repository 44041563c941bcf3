package gateway

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/sync/singleflight"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru"
)

// The ETag of a file that a mount has written is no MD5. s3cmd and rclone then send a HEAD and look for the MD5 in the
// metadata. If they find none, they compare only sizes, and skip a change of equal length.
const (
	rcloneMD5  = "md5chksum"   // in base64
	s3cmdAttrs = "s3cmd-attrs" // NAME:VALUE/NAME:VALUE…, with the MD5 in hexadecimal

	// maxHashedBytes bounds what a HEAD reads. It is the size above which s3cmd uploads in parts.
	maxHashedBytes = 15 << 20
	// maxCachedMD5s take about 32 MiB. A sync of more files than that reads them again each time.
	maxCachedMD5s = 1 << 18
)

// needsMD5 reports whether a HEAD computes the MD5 of an object. A multipart upload gets none, as in S3.
func needsMD5(a *client.Attr) bool {
	return a.Size <= maxHashedBytes && strings.Contains(etagOf(a), "-") && valid(a, partsAttr) == ""
}

// md5Cache has the MD5s of contents, which never change. It is in memory, since storing an attribute would advance
// the file's change time, and is impossible in a mirror.
type md5Cache struct {
	sums    lru.Cache[eggs.InodeID, [md5.Size]byte]
	reading singleflight.Group
}

// md5Of returns the MD5 of a file, and leaves its access time alone. The caller has checked the permission to read it.
func (g *Gateway) md5Of(ctx context.Context, a *client.Attr) ([md5.Size]byte, error) {
	id := a.ContentID()
	result, err, _ := g.md5s.reading.Do(id.String(), func() (any, error) {
		if sum, ok := g.md5s.sums.Get(id); ok {
			return sum, nil
		}
		r, err := g.c.OpenNoAtime(asFlowUser(context.WithoutCancel(ctx)), a.ID) // others may wait for it
		if err != nil {
			return nil, err
		}
		defer r.Close()
		h := md5.New()
		if _, err := io.CopyN(h, io.NewSectionReader(r, 0, a.Size), a.Size); err != nil {
			return nil, err
		}
		sum := [md5.Size]byte(h.Sum(nil))
		g.md5s.sums.Add(id, sum)
		return sum, nil
	})
	sum, _ := result.([md5.Size]byte)
	return sum, err
}

// dropMD5 removes a stored MD5 from metadata. Nothing says for which contents it was stored: rclone, for one, copies
// metadata to the attributes of a file on a mount, which the next version inherits.
func dropMD5(metadata map[string]string) {
	fields := slices.DeleteFunc(strings.Split(metadata[s3cmdAttrs], "/"), func(field string) bool {
		return strings.HasPrefix(field, "md5:")
	})
	delete(metadata, rcloneMD5)
	delete(metadata, s3cmdAttrs)
	if rest := strings.Join(fields, "/"); rest != "" {
		metadata[s3cmdAttrs] = rest
	}
}

// addMD5 adds an MD5 to metadata that has none. s3cmd-attrs also gets the mtime, since s3cmd ignores Last-Modified
// where that header exists.
func addMD5(metadata map[string]string, a *client.Attr, sum [md5.Size]byte) {
	attrs := fmt.Sprintf("md5:%x", sum)
	if stored := metadata[s3cmdAttrs]; stored != "" {
		attrs += "/" + stored
	}
	if !strings.Contains(attrs, "/mtime:") {
		attrs += fmt.Sprintf("/mtime:%d", modified(a).Unix())
	}
	metadata[rcloneMD5], metadata[s3cmdAttrs] = base64.StdEncoding.EncodeToString(sum[:]), attrs
}
