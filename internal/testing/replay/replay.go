// Package replay checks that a state machine applies recorded logs as a released binary did, at every protocol.
//
// A recording is compressed text. A log begins with the line "log GROUP". Each further line has an entry and a
// checksum, in hexadecimal. The checksum covers the entry's replies at all protocols, and for some entries the states.
package replay

import (
	"compress/gzip"
	"encoding/binary"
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

// Machine describes a state machine to replay.
type Machine struct {
	Newest uint32 // the protocol of the binary that made the recording
	New    func(eggs.GroupID) statestore.Machine
	// Apply applies an entry as one of the given protocol, and returns the encoded replies.
	Apply func(state *statestore.Memory, entry []byte, protocol uint32) []byte
}

// Checksums replays a log twice at each protocol, and returns a checksum for each entry. The second replay begins with
// an entry of the newest protocol, so that the state is newer than the other entries.
func (m Machine) Checksums(group eggs.GroupID, entries [][]byte) []uint32 {
	sums := make([]uint32, len(entries))
	for protocol := uint32(1); protocol <= m.Newest; protocol++ {
		for _, version := range []uint32{protocol, m.Newest} {
			state := statestore.NewMemory(group, m.New(group))
			for i, entry := range entries {
				outcome := m.Apply(state, entry, version)
				if (len(entries)-1-i)%hashEvery == 0 {
					outcome = binary.BigEndian.AppendUint32(outcome, state.Hash())
				}
				sums[i] = crc32.Update(sums[i], crc32.IEEETable, outcome)
				version = protocol
			}
			state.Close()
		}
	}
	return sums
}

// Check replays the logs of a recording, and reports the first entry of each whose checksum differs.
func (m Machine) Check(t *testing.T, file string) {
	f, err := os.Open(file)
	require.NoError(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	require.NoError(t, err)
	text, err := io.ReadAll(z)
	require.NoError(t, err)
	logs := strings.Split(string(text), "log ")[1:]
	if len(logs) == 0 {
		t.Fatalf("%s has no logs", file)
	}
	for n, log := range logs {
		lines := strings.Split(strings.TrimSpace(log), "\n")
		var group eggs.GroupID
		_, err := fmt.Sscanf(lines[0], "%d", &group)
		require.NoError(t, err)
		entries, want := make([][]byte, len(lines)-1), make([]uint32, len(lines)-1)
		for i, line := range lines[1:] {
			_, err := fmt.Sscanf(line, "%x %x", &entries[i], &want[i])
			require.NoError(t, err)
		}
		for i, got := range m.Checksums(group, entries) {
			if got != want[i] {
				t.Errorf("log %d: the reply to entry %d, or the state after it, differs: %x", n, i, entries[i])
				break
			}
		}
	}
}
