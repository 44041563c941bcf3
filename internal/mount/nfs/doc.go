// Package nfs has what a mount for Linux's NFS server needs of its machine: the table of file handles, the files that
// have lost writes, and the server's settings and clients. It knows no cluster. vfs.Export has the rules.
//
// The table is a bbolt database. Integers have 8 bytes, and are big-endian.
//
//	bucket "export"  "owner": the cluster and the root; its sequence is the number of the current generation
//	bucket NUMBER    node: anchor, directory, name; its sequence counts the entries
//
// This is format 1, since the commit that added this file. Another format must rename the bucket "export".
package nfs
