package raftshard

import (
	"bytes"
	"encoding/binary"

	"eggsfs/eggs"
)

// The tables of a shard: the first byte of each key. Numbers in keys are big-endian, 8 bytes; a name is its bytes; hash
// is eggs.NameHash(name).
//
//	key                         value
//	'V'                         the latest version of an entry that was applied(4)
//	'M'                         state, see state.encode
//	'#'                         time since which directories record expired versions: apply_expired.go, version 32
//	'L'                         nothing: directories were leased, so a new leader waits for possible lease holders
//	'O'                         wire.BlockSearch, from a restore until the search has ended. Since version 13
//	'P'                         EpochsRecord. This and the next two since version 16
//	'a' inode epoch             the DirectoryRecord or FileRecord that the inode had at the start of that epoch
//	'c' epoch inode             the epoch(8) in the key of the inode's saved record, of which this is the last user.
//	                            The inode may be gone
//	'W' volume                  wire.GuardVolume. Since version 17
//	'S' …                       statestore.Sessions
//	'd' dir                     DirectoryRecord
//	'e' dir hash name           EdgeRecord: the current edge
//	's' dir hash name 0 time    SnapshotRecord: a snapshot edge, time is when it was made
//	'g' dir                     nothing: the directory is removed or has snapshot edges, so the collector visits it
//	'q' time dir                nothing: the same, but there is nothing to do for it before that time
//	'f' file                    FileRecord: a linked file or a symlink
//	't' file                    TransientRecord
//	'p' file offset             SpanRecord
//	'z' file offset             ExtentRecord. Since version 12
//	'j' stub                    EndedLinkRecord, in the shard of the link's directory. Since version 14
//	'm' stub dir                UnreportedLinkRecord, in the shard of dir. This and the next two since version 18
//	'H' anchor stub             PlaceRecord
//	'F'                         the key at which ScanLinks goes on; absent when it has seen all edges
//	'r' disk file               count(4) of the file's blocks on the disk
//	'X' disk block              size(4): the block is in no span, and its disk has yet to erase it. Since version 23
//	'h' block                   file offset: an uncertified span, by its lowest block id
//	'B' block                   blockLease, by its lowest block id. Since version 9
//	'l' session number/2^14     the leased and unused ids of files with such numbers: of each
//	                            the rest of its number(2), in increasing order
//	'v' dir hash name           ReservationRecord
//	'w' session dir hash name   nothing: the session's reservations
//	'x' transaction step(4)     the answer to a step of the CDC, a wire.ShardReply
//	'b' dir subdirectory        SubtreeRecord: what is below the subdirectory, while dir has it
//	'n' file offset             nothing: the span is narrower than its policy
//	'o' dir name                nothing: an entry by name, which ends with a slash if it leads to a directory. Only of
//	                            names with hashes up to DirectoryRecord.ordered
//	'u' dir                     nothing: its usage is not yet reported to its parent
//	'-' dir                     nothing: Unlink has removed it, and the coordinator still has it. The record may be
//	                            gone. Since version 33
//	'Z' dir volume              wire.RetainedSum of this shard, unless it is 0. Since version 27, like the next 3
//	'+' dir volume              wire.RetainedSum that is not yet reported to dir
//	'J' dir shard               wire.RetainedSum that dir has received
//	'I' file time               wire.VersionPair that the file's shard has yet to compare
//	'!' dir                     nothing: it is near a limit of its old versions, since version 29; or near its
//	                            quota, since version 32. DirectoryRecord.near_limit says the same
//	'U' volume                  its wire.StoredBytes(8) in this shard, unless they are 0. Since version 15
//	'D' disk                    its node, or nothing if that is not known. This and the next four since version 7.
//	                            Since version 10 the digest of the node's failure domain follows, unless that is 0
//	'A'                         nothing: all spans are classified; or file offset of the next one to classify. Without
//	                            the key that is the first span
//	'k' file                    RiskRecord, if one of its spans has a risk
//	'T' risks(1)                files bytes: the total of covered files with exactly these safety.Risks
//	'i' class(1) file           nothing: a covered file is in this class of ListUnsafe
//	'y' shape(4) file offset    nothing: the span has this safety.Shape, which is not 0. This and the next since
//	                            version 10
//	'Y' shape(4)                the number of such spans
//	'R' dir client              RegistrationRecord. This and the next five since version 8
//	'C' client dir              nothing: the client's registrations
//	'G' dir                     the client that has the delegation
//	'N' dir class(1) client name  nothing: a name of the registration that is 'r' reserved, 'w' being written, or
//	                            locked by 'f' flock or 'p' fcntl
//	'E' dir name                the client that has reserved the name
//	'K' dir class(1) name 0 client  wire.NameLocks, without name and kind
//	'K' dir 'i' class(1) file client name  nothing: those locks are on the file. Since version 13
//	'Q' dir 'l' client number   wire.WriteLease. This and the next two since version 20
//	'Q' dir 'f' file client number    nothing: that lease is on the file
//	'Q' dir 'n' name 0 client number  nothing: that lease creates the name
//
// Both kinds of edge sort by (directory, hash, name), which is the order of a
// listing's cursor. A name has no NUL, so that one name's snapshot edges are together even
// when another of the same hash begins with it.
//
// 't' holds nothing but files under construction and garbage, so a walk over it
// is what the collector needs; a second index by deadline would cost every write two keys.
const (
	tableVersion     = 'V'
	tableState       = 'M'
	tableLeased      = 'L'
	tableSearch      = 'O'
	tableEpochs      = 'P'
	tableSaved       = 'a'
	tableSavedFor    = 'c'
	tableGuard       = 'W'
	tableSessions    = 'S'
	tableDirectory   = 'd'
	tableEdge        = 'e'
	tableSnapshot    = 's'
	tableDirDue      = 'g'
	tableDirLeft     = 'q'
	tableFile        = 'f'
	tableTransient   = 't'
	tableSpan        = 'p'
	tableExtent      = 'z'
	tableEndedLink   = 'j'
	tableDisk        = 'r'
	tableDeferred    = 'X'
	tableUncertified = 'h'
	tableBlockLease  = 'B'
	tableLease       = 'l'
	tableReserved    = 'v'
	tableReservedBy  = 'w'
	tableFence       = 'x'
	tableSubtree     = 'b'
	tableUnreported  = 'u'
	tableStored      = 'U'
	tableNarrow      = 'n'
	tableOrder       = 'o'
	tableDiskNode    = 'D'
	tableAssessed    = 'A'
	tableRisks       = 'k'
	tableRiskTotal   = 'T'
	tableUnsafe      = 'i'
	tableShape       = 'y'
	tableShapeTotal  = 'Y'

	tableUnreportedLink = 'm'
	tablePlace          = 'H'
	tableLinkScan       = 'F'

	tableRetainedSum   = 'Z'
	tableUnreportedSum = '+'
	tableReceivedSum   = 'J'
	tableUncompared    = 'I'
	tableNearLimit     = '!'
	tableExpirySince   = '#'
	tableUnforgotten   = '-'

	tableRegistration   = 'R'
	tableRegisteredBy   = 'C'
	tableDelegate       = 'G'
	tableRegisteredName = 'N'
	tableExclusive      = 'E'
	tableLocks          = 'K'
	tableWriteLease     = 'Q'
)

// number is anything that is a key's 8 bytes.
type number interface {
	~uint64 | ~int64
}

func key1[A number](table byte, a A) []byte {
	k := make([]byte, 1, 9)
	k[0] = table
	return binary.BigEndian.AppendUint64(k, uint64(a))
}

func key2[A, B number](table byte, a A, b B) []byte {
	k := make([]byte, 1, 17)
	k[0] = table
	k = binary.BigEndian.AppendUint64(k, uint64(a))
	return binary.BigEndian.AppendUint64(k, uint64(b))
}

// after returns the least key that is greater than all that begin with prefix.
func after(prefix []byte) []byte {
	k := bytes.Clone(prefix)
	for i := len(k) - 1; i >= 0; i-- {
		if k[i]++; k[i] != 0 {
			return k[:i+1]
		}
	}
	return nil
}

func u64(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// nameKey is the key of a table by (directory, hash, name).
func nameKey(table byte, dir eggs.InodeID, hash uint64, name string) []byte {
	k := make([]byte, 1, 17+len(name)+9) // capacity for a snapshot's tail
	k[0] = table
	k = binary.BigEndian.AppendUint64(k, uint64(dir))
	k = binary.BigEndian.AppendUint64(k, hash)
	return append(k, name...)
}

// splitNameKey takes nameKey apart; name is part of k.
func splitNameKey(k []byte) (dir eggs.InodeID, hash uint64, name []byte) {
	return eggs.InodeID(u64(k[1:])), u64(k[9:]), k[17:]
}

// snapshotPrefix is what the keys of a name's snapshot edges begin with.
func snapshotPrefix(dir eggs.InodeID, hash uint64, name string) []byte {
	return append(nameKey(tableSnapshot, dir, hash, name), 0)
}

func snapshotKey(dir eggs.InodeID, hash uint64, name string, time eggs.Time) []byte {
	return binary.BigEndian.AppendUint64(snapshotPrefix(dir, hash, name), uint64(time))
}

// splitSnapshotKey takes snapshotKey apart; name is part of k.
func splitSnapshotKey(k []byte) (dir eggs.InodeID, hash uint64, name []byte, time eggs.Time) {
	n := len(k) - 9
	return eggs.InodeID(u64(k[1:])), u64(k[9:]), k[17:n], eggs.Time(u64(k[n+1:]))
}

// leasePage is how many numbers of files share a key of a session's leases. One in 256 is of this
// shard, so a key has some 64 ids: a small value to write for each file that is made, and few keys
// for a lease.
const leasePage = 1 << 14

func leaseKey(session uint64, id eggs.InodeID) []byte {
	return key2(tableLease, session, id.Number()/leasePage)
}

func leaseRest(id eggs.InodeID) uint16 { return uint16(id.Number() % leasePage) }

func reservedByKey(session uint64, dir eggs.InodeID, hash uint64, name string) []byte {
	k := make([]byte, 1, 25+len(name))
	k[0] = tableReservedBy
	k = binary.BigEndian.AppendUint64(k, session)
	k = binary.BigEndian.AppendUint64(k, uint64(dir))
	k = binary.BigEndian.AppendUint64(k, hash)
	return append(k, name...)
}

func fenceKey(transaction uint64, step uint32) []byte {
	k := make([]byte, 1, 13)
	k[0] = tableFence
	k = binary.BigEndian.AppendUint64(k, transaction)
	return binary.BigEndian.AppendUint32(k, step)
}

// state is what an entry always touches: one value, so that it is one write.
type state struct {
	time   eggs.Time // the group's
	file   uint64    // number of the last file or symlink id handed out
	block  uint64    // counter of the next block id
	oldest uint64    // lowest unfinished transaction that the CDC has reported

	reserved uint64 // names reserved, whether or not their deadline is over

	// How many there are, for ShardStat; check.go counts again.
	directories, files, transient, edges, snapshots, spans, blocks uint64

	unreported uint64 // directories whose usage is not yet reported to their parent
	narrow     uint64 // spans that are narrower than their policy
	anchors    uint64 // they do not count as directories
	linkWork   uint64 // unreported links, and 1 while ScanLinks has edges left

	retainedWork uint64 // unreported sums, and versions that are to be compared
	unforgotten  uint64 // removed directories that the coordinator still has
}

// usageWork returns how much ListUsage has to list.
func (s *state) usageWork() uint64 { return s.unreported + s.linkWork + s.retainedWork + s.unforgotten }

// encode writes the fields in the order above, 8 bytes each. Fields may be
// added at the end; a shorter value leaves them 0. The last five are left out while they are 0: older nodes do not
// have them, and replicas of both kinds must hold the same bytes.
func (s *state) encode() []byte {
	b := make([]byte, 0, 144)
	b = binary.BigEndian.AppendUint64(b, uint64(s.time))
	for _, f := range s.fields() {
		b = binary.BigEndian.AppendUint64(b, *f)
	}
	for optional := 5; optional > 0 && u64(b[len(b)-8:]) == 0; optional-- {
		b = b[:len(b)-8]
	}
	return b
}

func (s *state) decode(b []byte) {
	if len(b) < 8 {
		return
	}
	s.time, b = eggs.Time(u64(b)), b[8:]
	for _, f := range s.fields() {
		if len(b) < 8 {
			return
		}
		*f, b = u64(b), b[8:]
	}
}

func (s *state) fields() [17]*uint64 {
	return [...]*uint64{
		&s.file, &s.block, &s.oldest, &s.reserved, &s.directories, &s.files,
		&s.transient, &s.edges, &s.snapshots, &s.spans, &s.blocks, &s.unreported,
		&s.narrow, &s.anchors, &s.linkWork, &s.retainedWork, &s.unforgotten,
	}
}
