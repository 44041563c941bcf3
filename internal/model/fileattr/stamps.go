package fileattr

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"eggsfs/eggs"
)

// The stamps are the attributes of the S3 gateway that describe a file's content. Each ends with a space and a
// Subject, because a file that is overwritten on a mount keeps its attributes.
const (
	S3ETag          = "user.s3.etag"
	S3Checksum      = "user.s3.checksum"
	S3Parts         = "user.s3.parts"
	S3PartChecksums = "user.s3.part-checksums"
	S3Given         = "user.s3.given"
	S3Revision      = "user.s3.revision"
)

var stamps = []string{S3ETag, S3Checksum, S3Parts, S3PartChecksums, S3Given, S3Revision}

// IsStamp reports whether an attribute holds only for its Subject.
func IsStamp(name string) bool { return slices.Contains(stamps, name) }

// Subject names the content for which a stamp holds. All subjects have the same length, so a copy's attributes fit
// wherever those of its source do.
type Subject string

// Inode is the subject of a stamp in a cluster.
func Inode(id eggs.InodeID) Subject { return Subject(id.String()) }

// Exported is the subject of a stamp outside of a cluster, where only its size and its modification time identify the
// content of a file. It is "x" and 60 bits of their FNV-1a hash. Exported trees store it, so it must never change.
func Exported(size int64, mtime eggs.Time) Subject {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %d", size, int64(mtime))
	return Subject(fmt.Sprintf("x%015x", h.Sum64()>>4))
}

// Stamp returns the value of a stamp.
func Stamp(text string, s Subject) []byte { return []byte(text + " " + string(s)) }

// StampText is the reverse of Stamp. It reports false unless the stamp holds for one of the subjects.
func StampText(value []byte, subjects ...Subject) (string, bool) {
	for _, s := range subjects {
		if text, ok := strings.CutSuffix(string(value), " "+string(s)); ok {
			return text, true
		}
	}
	return "", false
}

// Restamp returns attributes in which the stamps that held for one of the subjects from hold for to. The other stamps
// stay invalid. It does not modify its argument, and returns it if nothing changes.
func Restamp(xattrs map[string][]byte, to Subject, from ...Subject) map[string][]byte {
	cloned := false
	for _, name := range stamps {
		text, ok := StampText(xattrs[name], from...)
		if !ok {
			continue
		}
		if !cloned {
			xattrs, cloned = maps.Clone(xattrs), true
		}
		xattrs[name] = Stamp(text, to)
	}
	return xattrs
}

// OfCopy returns the extended attributes for a copy of an inode, in a new map: all but the hidden ones, with its valid
// stamps moved to the copy. id and content are the source's client.Attr.ID and ContentID.
func OfCopy(xattrs map[string][]byte, id, content eggs.InodeID, to Subject) map[string][]byte {
	if len(xattrs) == 0 {
		return nil
	}
	xattrs = maps.Clone(xattrs)
	maps.DeleteFunc(xattrs, func(name string, _ []byte) bool { return strings.HasPrefix(name, Prefix) })
	return Restamp(xattrs, to, Inode(id), Inode(content))
}
