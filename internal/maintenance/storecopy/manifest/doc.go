// Package manifest reads and writes the list of everything in a copy of a tree. It transfers no file's content.
//
// # Format, version 1
//
// A manifest is an index and its parts. Each is the object manifest/SUM.gz: gzip of a text whose SHA-256, in
// hexadecimal, is SUM. The sum of the index therefore covers every name, attribute and byte of the tree, and a new
// manifest shares its unchanged parts with the old one. The sums detect damage; they are no signature.
//
// The index is a JSON object. Its parts are in order, and each has the path of its first entry and its Totals:
//
//	{"version":1,"parts":[{"sum":"SUM","first":"","entries":3,"objects":2,"bytes":9,"problems":1}]}
//
// A part has one JSON object on each line. Fields that are zero or empty are left out.
//
//	path       relative to the root, which is ""
//	mode       st_mode of Linux: the type, and the permission bits
//	uid, gid   numbers
//	mtime      nanoseconds since 1970
//	xattrs     [{"name":…,"value":BASE64}], by name. ACLs are system.posix_acl_access and _default, as in Linux
//	target     of a symlink
//	device     of a device node: st_rdev
//	inode      of all but directories: the id at the source, as a decimal string
//	linked     the file has several names: the entries with the same inode, mtime and sha256
//	stub       of a linked file: a decimal string that orders its names, from the oldest
//	policies   of a directory or a linked file: its own tags, as BASE64 of the protobuf message wire.Policies
//	effective  of the root and of volumes: the tags in force, likewise
//	volume     the directory is the root of a volume
//	size       bytes of the object, which has a file's content or a symlink's target
//	sha256     of the object, in hexadecimal
//	place      where the object is: see below. Without it there is none
//	run        the id of the run that has uploaded it, unless place is "tree"
//	problem    why the last run could not copy the file
//	outdated   object and attributes may be those of an earlier version
//
// In path, first, target and name, "%" and each byte outside printable ASCII are written as %XX. Entries are sorted by
// the bytes of their paths, with "/" before all others. The first is the root, and each other one follows the entry of
// its directory. No name is empty, "." or "..".
//
// KEY is the path as objects.Key spells it, with ".rclonelink" for a symlink. HASH is the SHA-256 of run, "/" and path.
//
//	place  the object is
//	tree   tree/KEY
//	other  other/HASH
//	next   the first of tree/KEY, next/KEY and other/HASH that has the right sha256
package manifest
