package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// The buckets of the log file. The second is empty, but part of the format.
var recordBucket, emptyBucket = []byte("logs"), []byte("conf")

// The codecs of records. Each remembers the layout of raft.Log, which is more work to find out than to encode a
// record. Times are written in the older of the library's two forms.
var (
	recordEncoding = &codec.MsgpackHandle{BasicHandle: codec.BasicHandle{TimeNotBuiltin: true}}
	recordDecoding = &codec.MsgpackHandle{}
)

// logFile is the bbolt file: records by sequence number.
type logFile struct{ *bbolt.DB }

func openLogFile(path string, noSync bool) (logFile, error) {
	o := boltOptions()
	o.NoSync = noSync
	db, err := bbolt.Open(path, 0o600, o)
	if err != nil {
		return logFile{}, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		_, records := tx.CreateBucketIfNotExists(recordBucket)
		_, empty := tx.CreateBucketIfNotExists(emptyBucket)
		return errors.Join(records, empty)
	})
	if err != nil {
		return logFile{}, errors.Join(err, db.Close())
	}
	return logFile{db}, nil
}

func recordKey(sequence uint64) []byte { return binary.BigEndian.AppendUint64(nil, sequence) }

// put stores sealed records in one commit.
func (f logFile) put(recs []*raft.Log) error {
	return f.Update(func(tx *bbolt.Tx) error {
		records := tx.Bucket(recordBucket)
		var value []byte
		encoder := codec.NewEncoderBytes(&value, recordEncoding)
		for _, r := range recs {
			value = make([]byte, 0, recordSize(r)) // bbolt keeps it until the commit
			encoder.ResetBytes(&value)
			if err := encoder.Encode(r); err != nil {
				return err
			}
			if err := records.Put(recordKey(r.Index), value); err != nil {
				return err
			}
		}
		return nil
	})
}

// get reads a record into memory of its own. It returns raft.ErrLogNotFound if there is none.
func (f logFile) get(sequence uint64, r *raft.Log) error {
	return f.View(func(tx *bbolt.Tx) error {
		value := tx.Bucket(recordBucket).Get(recordKey(sequence))
		if value == nil {
			return raft.ErrLogNotFound
		}
		return codec.NewDecoder(bytes.NewBuffer(value), recordDecoding).Decode(r)
	})
}

// oldest returns the lowest sequence number in the file, 0 if it is empty.
func (f logFile) oldest() (sequence uint64, err error) {
	err = f.View(func(tx *bbolt.Tx) error {
		if key, _ := tx.Bucket(recordBucket).Cursor().First(); key != nil {
			sequence = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return sequence, err
}

// remove removes the records in [from, to) in one commit.
func (f logFile) remove(from, to uint64) error {
	return f.Update(func(tx *bbolt.Tx) error {
		records := tx.Bucket(recordBucket)
		for sequence := from; sequence < to; sequence++ {
			if err := records.Delete(recordKey(sequence)); err != nil {
				return err
			}
		}
		return nil
	})
}
