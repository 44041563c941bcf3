// Package gateway answers S3's requests from a cluster: a bucket is a directory, an object is a file in it, and the
// slashes of a key lead through directories. What is written by a mount is read by S3, and the reverse.
//
// Gateway is the backend of versitygw, which checks signatures, requests and access. It keeps nothing that another
// gateway needs: several gateways can serve the same buckets.
//
// # Where things are kept
//
//	TOP/BUCKET/a/b                       the object a/b
//	TOP/BUCKET/.eggss3/UPLOAD/           a multipart upload, a file for each part: see multipart.go
//	TOP/BUCKET/a/.eggss3-UPLOAD          an object that is about to replace another: see multipart_publish.go
//	TOP/.eggss3/buckets/ID               the settings of the bucket whose directory has this inode
//	TOP/.eggss3/buckets/ID.lifecycle     its lifecycle configuration, as XML
//	TOP/.eggss3/buckets/ID.lock          its object lock configuration, as JSON
//	TOP/.eggss3/buckets/ID.of-users      empty; the directory is a home or a team's: see service_accounts.go
//	TOP/.eggss3/buckets/ID.user-left     empty; the owner had a user, and was removed: see person.go
//	TOP/.eggss3/users/ACCESSKEY          an account: see package users
//	TOP/.eggss3/users/.groups-UID-LOGIN  the groups that a user had at the last lookup
//
// TOP is the directory that --dir names, the root by default. No part of a key may be ".eggss3" or ".eggss3-UPLOAD",
// and no list shows these names. The TOP of one gateway may lie in a bucket of another.
//
// # Concurrent requests
//
// Requests that need the same missing directory send one mkdir: see Gateway.findOrMake. Those that read the same
// directory share the client library's lease of it. No request gets the result of another, so each has its own rights.
//
// An upload's directory is made in the shard of its key's directory. One request then joins the parts and gives the
// object its key. Otherwise a completion takes several steps, which any gateway can resume: see multipart_complete.go.
//
// # Permissions of files
//
// A request of an account that has a user has a Person, and can do to a file only what that user can on a mount.
// Gateway.permit decides that for the present (access.go), and package past for old versions. Lists omit the rest
// (list_visible.go). Other requests ignore permissions, apart from the rules in service_accounts.go. A person's copy
// within a bucket may be half of a rename, so it stays as closed as its source: see copy_access.go and copy_folders.go.
//
// # Attributes of objects
//
// They are extended attributes of the file, which a mount shows and may change:
//
//	user.mime_type                       Content-Type
//	user.s3.cache-control …              the other headers that S3 keeps
//	user.NAME                            x-amz-meta-NAME
//	user.s3.meta.NAME                    the same, where NAME is "mime_type" or begins with "s3."
//	user.s3.long-meta                    those whose NAME is too long for an attribute, as a URL's query
//	user.s3.tags                         the tags, as a URL's query
//	user.s3.private                      the account that stored the object as a guest, or with a private ACL
//	user.s3.etag                         the ETag and, after a space, the inode for which it holds
//	user.s3.checksum                     algorithm, type and value of x-amz-checksum, and the inode
//	user.s3.parts                        the multipart upload that made the object, their sizes, and the inode
//	user.s3.part-checksums               the checksums of those parts, and the inode
//	user.s3.given                        digests of the metadata that the put gave, and the inode
//	user.s3.revision                     the end of the version id of a restored hard link, and the inode
//
// A file's content never changes, so an ETag holds as long as the inode is the same: a copy that took the attribute
// along, or a file that was rewritten, has another inode. A file without a valid ETag has one made of its inode.
// A HEAD adds its MD5 to the metadata, where s3cmd and rclone look for it: see md5.go.
// A directory with a valid ETag is an object itself, whose key ends with a slash.
//
// # Versions
//
// Where versioning was switched on, a bucket shows what the cluster keeps of names that were replaced or deleted, be it
// by S3 or a mount. How long that is, the directory's snapshot policy says: see versions_retention.go. The id of
// a version is the time at which the key first got it, which its edge keeps when it is restored.
// Of the time before versioning, and of pauses, a key has one version at
// most, "null", as in S3; a mount sees all. Attributes, such as tags, are those of now. A directory that is an object
// has no old versions.
//
// The cluster deletes a version only where the operator has set the policy versions=deletable, or a day after its end
// under snapshot=until-deleted. So a stolen key of S3 can't destroy what it has just replaced.
// Object locks are stored with the edges, and the shards enforce them: see docs/adr/0046.
// A version that a named snapshot retains cannot be deleted. No other request destroys a file, so no other one fails.
//
// # Volumes
//
// With a confined key, the root is that of its volume. With another key, a bucket may be a volume or contain volumes.
// Uploads are kept in their bucket, so only the latter case needs more than a rename: see volumes.go.
//
// # Hard links
//
// Each name of a linked file is an object. They share contents and tags, and a put or copy replaces only its own key. A
// write on a mount changes the latest version of all these keys instead of adding one, and gives it another ETag and
// another id: see hard_links.go.
package gateway
