// Package replay checks that a state machine applies recorded logs as a released binary did, at every protocol.
//
// A recording is compressed text. A log begins with the line "log GROUP". Each further line has an entry and a
// checksum, in hexadecimal. The checksum covers the entry's replies at all protocols, and for some entries the states.
package replay

import (
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
)

// hashEvery is the number of entries between two hashes of the state. A hash reads all keys.
const hashEvery = 16

// AsRecorded is the protocol with which Machine.Apply leaves an entry's own.
const AsRecorded = 0

// Machine describes a state machine to replay.
type Machine struct {
	Oldest uint32 // the first protocol to replay; 0 means 1
	Newest uint32 // the protocol of the binary that made the recording
	// Covered is the Newest of an earlier recording of the same entries. The replays that end at or below it are left
	// to that recording, except one in which its entries follow an entry of Newest.
	Covered uint32
	// Upgrades adds replays in which the protocol rises halfway: by one step to each protocol, and from Oldest to
	// Newest. It also adds one with the recorded protocols.
	Upgrades bool
	New      func(eggs.GroupID) statestore.Machine
	// Apply applies an entry as one of the given protocol, and returns the encoded replies.
	Apply func(state *statestore.Memory, entry []byte, protocol uint32) []byte
}

// pass is one replay of a log. The first entries, as many as split, have the protocol before. The others have after.
type pass struct {
	before, after uint32
	split         int
}

// passes lists the replays of a log of n entries. Each protocol has two. The second begins with an entry of the newest
// protocol, so that the state is newer than the other entries.
func (m Machine) passes(n int) []pass {
	var list []pass
	oldest := max(m.Oldest, 1)
	if m.Covered != 0 {
		list = append(list, pass{before: m.Newest, after: m.Covered, split: 1})
	}
	for protocol := max(oldest, m.Covered+1); protocol <= m.Newest; protocol++ {
		list = append(list, pass{after: protocol}, pass{before: m.Newest, after: protocol, split: 1})
		if m.Upgrades {
			list = append(list, pass{before: protocol - 1, after: protocol, split: n / 2})
		}
	}
	if m.Upgrades {
		list = append(list, pass{after: AsRecorded}, pass{before: oldest, after: m.Newest, split: n / 2})
	}
	return list
}

// Checksums replays a log at each protocol, and returns a checksum for each entry.
func (m Machine) Checksums(group eggs.GroupID, entries [][]byte) []uint32 {
	sums := make([]uint32, len(entries))
	for _, p := range m.passes(len(entries)) {
		state := statestore.NewMemory(group, m.New(group))
		for i, entry := range entries {
			protocol := p.after
			if i < p.split {
				protocol = p.before
			}
			outcome := m.Apply(state, entry, protocol)
			if (len(entries)-1-i)%hashEvery == 0 {
				outcome = binary.BigEndian.AppendUint32(outcome, state.Hash())
			}
			sums[i] = crc32.Update(sums[i], crc32.IEEETable, outcome)
		}
		state.Close()
	}
	return sums
}

// Log is one log of a recording.
type Log struct {
	Group     eggs.GroupID
	Entries   [][]byte
	Checksums []uint32
}

// Read returns the logs of a recording.
func Read(t *testing.T, file string) []Log {
	f, err := os.Open(file)
	require.NoError(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	require.NoError(t, err)
	text, err := io.ReadAll(z)
	require.NoError(t, err)
	var logs []Log
	for _, section := range strings.Split(string(text), "log ")[1:] {
		lines := strings.Split(strings.TrimSpace(section), "\n")
		log := Log{Entries: make([][]byte, len(lines)-1), Checksums: make([]uint32, len(lines)-1)}
		_, err := fmt.Sscanf(lines[0], "%d", &log.Group)
		require.NoError(t, err)
		for i, line := range lines[1:] {
			_, err := fmt.Sscanf(line, "%x %x", &log.Entries[i], &log.Checksums[i])
			require.NoError(t, err)
		}
		logs = append(logs, log)
	}
	if len(logs) == 0 {
		t.Fatalf("%s has no logs", file)
	}
	return logs
}

// Record writes a new recording of logs, with the checksums that this binary gives. It replaces no file.
func (m Machine) Record(t *testing.T, file string, logs []Log) {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	require.NoError(t, err)
	z, err := gzip.NewWriterLevel(f, gzip.BestCompression)
	require.NoError(t, err)
	for _, log := range logs {
		fmt.Fprintf(z, "log %d\n", log.Group)
		for i, sum := range m.Checksums(log.Group, log.Entries) {
			fmt.Fprintf(z, "%x %x\n", log.Entries[i], sum)
		}
	}
	require.NoError(t, errors.Join(z.Close(), f.Close()))
}

// Check replays the logs of a recording, and reports the first entry of each whose checksum differs.
func (m Machine) Check(t *testing.T, file string) {
	for n, log := range Read(t, file) {
		for i, got := range m.Checksums(log.Group, log.Entries) {
			if got != log.Checksums[i] {
				t.Errorf("log %d: the reply to entry %d, or the state after it, differs: %x", n, i, log.Entries[i])
				break
			}
		}
	}
}
