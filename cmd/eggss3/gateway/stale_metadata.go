package gateway

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// A file that is overwritten on a mount keeps its extended attributes. But what a put said about the old contents is
// wrong for the new ones: rclone would take the file for unchanged. So a put records which metadata it gave to which
// inode, and S3 omits those on any other inode. An attribute that is set later, on a mount, is not in the record.
const givenAttr = fileattr.S3Given // a digest of each such attribute, and the inode

// knownStale are omitted without a record, which early releases did not write, if the ETag is of another inode.
var knownStale = []string{encodingAttr, "user.mtime", "user.md5chksum", "user.s3cmd-attrs"}

// mayDescribe reports whether an attribute may depend on the contents: user metadata, and Content-Encoding.
func mayDescribe(attr string) bool {
	return metaName(attr) != "" || attr == longAttr || attr == encodingAttr
}

func digestOf(attr string, value []byte) string {
	sum := crc32.ChecksumIEEE(slices.Concat([]byte(attr), []byte{0}, value))
	return base64.RawStdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

// recordGiven adds the record to the attributes that a put gives to an inode, if it fits.
func recordGiven(x map[string][]byte, id eggs.InodeID) {
	delete(x, givenAttr)
	var digests []string
	for _, attr := range slices.Sorted(maps.Keys(x)) {
		if mayDescribe(attr) {
			digests = append(digests, digestOf(attr, x[attr]))
		}
	}
	if len(digests) > 0 {
		addIfFits(x, givenAttr, validFor(id, strings.Join(digests, ",")))
	}
}

// currentXattrs returns the attributes of an object without the metadata that a put gave to other contents.
func currentXattrs(a *client.Attr) map[string][]byte {
	var stale func(attr string, value []byte) bool
	switch record := a.Xattrs[givenAttr]; {
	case record != nil && valid(a, givenAttr) == "":
		list, _, _ := strings.Cut(string(record), " ")
		digests := strings.Split(list, ",")
		stale = func(attr string, v []byte) bool { return slices.Contains(digests, digestOf(attr, v)) }
	case record == nil && a.Xattrs[etagAttr] != nil && valid(a, etagAttr) == "":
		stale = func(attr string, _ []byte) bool { return slices.Contains(knownStale, attr) }
	default:
		return a.Xattrs
	}
	x := maps.Clone(a.Xattrs)
	maps.DeleteFunc(x, stale)
	return x
}
