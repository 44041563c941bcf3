// Package eggs has the basic types of EggsFS: ids, kinds of error, times, spans and policies. Every other package may
// import it, and it imports only the standard library and the parser of durations.
//
// # Ids
//
// An InodeID is 64 bits. The top three bits say what it is (directory, file or
// symlink), the rest is a number that is never used twice. Zero is no inode.
// Root is the one directory without an owner.
//
// The hash of an inode's id gives its shard: ShardOf is the one routing rule of the system, for every kind of inode.
// It is frozen by golden vectors in testdata/routing.txt. To find a directory's shard, a client only hashes the
// directory's id: there is no table and no lookup.
//
// A BlockID is a counter of its shard in the high 56 bits and the shard in the
// low 8, so it is unique in the cluster forever and increases in its shard.
//
// # Errors
//
// Error is the one error type that crosses a package or a machine. Callers ask
// errors.Is(err, eggs.NotExist) with one of the Kinds below; errors.Is(err,
// fs.ErrNotExist) and its like hold, too. A request has three outcomes: done
// (nil), not done (any Kind but Indeterminate), and Indeterminate (it may or may
// not have happened).
package eggs
