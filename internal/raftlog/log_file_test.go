package raftlog

import (
	"bytes"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"eggsfs/internal/testing/require"
)

// Released nodes read and write the log file with raft-boltdb. The records must be the same bytes.
func TestLogFileIsThatOfRaftBoltDB(t *testing.T) {
	recs := []*raft.Log{
		{Index: 1, Term: 7, Data: []byte("entry"), Extensions: []byte("tag"), AppendedAt: time.Unix(1e9, 5).UTC()},
		{Index: 2, Type: raft.LogBarrier},
		{Index: headSequence, Data: bytes.Repeat([]byte("x"), 70_000), AppendedAt: time.Unix(2e9, 0).UTC()},
	}
	theirs, ours := filepath.Join(t.TempDir(), "theirs"), filepath.Join(t.TempDir(), "ours")
	store, err := raftboltdb.New(raftboltdb.Options{Path: theirs, NoSync: true})
	require.NoError(t, err)
	require.NoError(t, store.StoreLogs(recs))
	require.NoError(t, store.Close())
	var content [2]map[string]string
	for i, path := range []string{theirs, ours} {
		f, err := openLogFile(path, true)
		require.NoError(t, err)
		defer f.Close()
		if path == ours {
			require.NoError(t, f.put(recs))
		}
		for _, want := range recs {
			var got raft.Log
			if require.NoError(t, f.get(want.Index, &got)); !reflect.DeepEqual(&got, want) {
				t.Errorf("%s: record %d differs", path, want.Index)
			}
		}
		content[i] = map[string]string{}
		require.NoError(t, f.View(func(tx *bbolt.Tx) error {
			return tx.Bucket(recordBucket).ForEach(func(k, v []byte) error {
				content[i][string(k)] = string(v)
				return nil
			})
		}))
	}
	if !reflect.DeepEqual(content[0], content[1]) {
		t.Error("the files have different keys or values")
	}
}
