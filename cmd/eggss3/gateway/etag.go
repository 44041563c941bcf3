package gateway

import (
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// etagOf returns the ETag of an object, in quotes as S3 sends it. The end of one that is made of the inode tells
// clients that it is no MD5 of the contents.
func etagOf(a *client.Attr) string {
	if tag := valid(a, etagAttr); tag != "" {
		return `"` + tag + `"`
	}
	return `"` + a.ContentID().String() + `-1"`
}

// isObject reports whether S3 shows an inode: a regular file, or a directory that was put with a key that ends with a
// slash.
func isObject(a *client.Attr) bool {
	return a.ID.Kind() == eggs.KindFile && !a.Special.Valid() || a.ID.IsDir() && valid(a, etagAttr) != ""
}

// validFor returns the value of an attribute that describes the contents of an inode.
func validFor(id eggs.InodeID, value string) []byte { return fileattr.Stamp(value, fileattr.Inode(id)) }

// valid returns what validFor was given, or "" when that was for another inode. A removed hard link has another inode
// than its file, but the same contents.
func valid(a *client.Attr, name string) string {
	text, _ := fileattr.StampText(a.Xattrs[name], fileattr.Inode(a.ID), fileattr.Inode(a.ContentID()))
	return text
}
