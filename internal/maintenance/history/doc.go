// Package history reads and edits the edges of a name one by one, as S3's versioning and object lock need it
// (docs/adr/0046). Directories may be removed, unless a name is to get a file or a new marker.
//
// It does not decide which edges are versions of an object, as the gateway does. For restoring files, Versions and
// Undelete of package client are simpler.
package history
