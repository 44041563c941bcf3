// Package filecache keeps copies of finished files on a local disk. It knows a file by its key, which never means other
// content, and reads it from an Original. It knows nothing of the kernel and of the network.
//
// # What it keeps
//
// A file comes into the cache when most of it has been read before, and it is opened or read again (history.go). Warm
// asks for a file at once. Files of up to 16 KiB are left out, and so are those that are larger than the cache.
//
// While a copy is being made (fill.go), what readers get from the original is written to the disk in the background.
// When the last reader has closed the file, or after ten seconds, the rest is fetched. Memory, files and requests for
// that are bounded. A reader never waits for the disk of the cache to take something.
//
// When the cache is full, the least recently opened files are evicted, except those that are open. A file that nobody
// has asked for does not replace one that was used nearly as lately as itself.
//
// # What is checked
//
// An original returns no wrong bytes. The checksum of each block of 64 KiB is taken from what it returned. A copy is
// trusted for a day after it was made. After that, after a restart, and when its size or the time of its last change
// is another one, each of its blocks is compared with its checksum before the block is used (local.go). File.Trusted
// returns a copy only when all of its blocks are trusted. So what a disk damages without anybody's writing is noticed
// after a day at the latest, and not at each read.
//
// A damaged copy is dropped, and the reader continues from the original. When the disk is full, the cache stays within
// the available space for ten minutes. When it fails, the cache takes nothing new for as long.
//
// # On the disk
//
//	DIR/NAME/                 of one cluster, mode 0700
//	DIR/NAME/lock             locked by the process that uses it
//	DIR/NAME/7f/…7f           a file's content; the name is its key in hexadecimal, the directory its last byte
//	DIR/NAME/7f/…7f.sums      its checksums
//	DIR/NAME/7f/…7f.new       a copy that is being made; a restart removes it
//
// The time of a copy's last access is when it was opened last, to the hour. A file of checksums has, little-endian:
//
//	8 bytes   "eggscop1"
//	8 bytes   the file's size
//	4 bytes   for each block of 64 KiB: its CRC-32C
//	4 bytes   the CRC-32C of all that
package filecache
