package raftshard

import (
	"encoding/binary"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// fileRisks is the RiskRecord of a file that the entry may change. Totals and indexes follow at the end of the entry.
type fileRisks struct {
	id     eggs.InodeID
	rec    *RiskRecord
	stored bool
	was    counted // before the entry
}

// counted is what a file contributes to the shard's totals. It is zero for a file that is not covered or has no risks.
type counted struct {
	risks safety.Risks
	size  uint64
}

// listedRisks are the risks that have an index of files, by the class of ListUnsafe.
var listedRisks = [...]safety.Risks{wire.ListUnsafe_DAMAGED: safety.HasDamage, wire.ListUnsafe_CROWDED: safety.Crowded}

func (r *RiskRecord) union() (all safety.Risks) {
	for bit, n := range r.GetSpans() {
		if n > 0 {
			all |= 1 << bit
		}
	}
	return all
}

func (r *RiskRecord) contribution() counted {
	if r.GetCounted() == 0 {
		return counted{}
	}
	risks := r.union()
	for bit, n := range r.Spans {
		if n == 1 {
			risks &^= safety.Risks(r.Uncertified) & (1 << bit)
		}
	}
	return counted{risks, r.Counted}
}

// cover records how much of its file counts in the totals.
func (r *RiskRecord) cover(tx statestore.Reader, id eggs.InodeID, f coveredFile) {
	r.Counted, r.Uncertified = f.end, 0
	if f.end < f.GetSize() {
		last, _ := load[SpanRecord](tx, key2(tableSpan, id, f.end))
		r.Uncertified = last.GetRisks()
	}
}

// risksOf loads a file's record, so that flushRisks brings the totals up to date for it.
func (a *apply) risksOf(id eggs.InodeID) *RiskRecord {
	for _, f := range slices.Backward(a.risks) {
		if f.id == id {
			return f.rec
		}
	}
	var rec *RiskRecord
	stored := false
	if id != a.constructed && id != a.riskless {
		rec, stored = load[RiskRecord](a.tx, key1(tableRisks, id))
	}
	if !stored {
		rec = &RiskRecord{Spans: make([]uint64, safety.NumberOfRisks)}
	}
	a.risks = append(a.risks, fileRisks{id: id, rec: rec, stored: stored, was: rec.contribution()})
	return rec
}

// setRisks changes the risks under which a span of the file is counted.
func (a *apply) setRisks(id eggs.InodeID, s *span, risks safety.Risks) {
	was := safety.Risks(s.SpanRecord.Risks)
	if was == risks {
		return
	}
	rec := a.risksOf(id)
	for bit := range rec.Spans {
		rec.Spans[bit] += uint64(risks>>bit&1) - uint64(was>>bit&1)
	}
	s.SpanRecord.Risks = uint32(risks)
}

// recountRisks is called when a file becomes linked or transient: only covered files are in the totals.
func (a *apply) recountRisks(id eggs.InodeID) {
	if a.countsSafety() && id != a.constructed { // a file that this entry began has no stored record
		a.risksOf(id)
	}
}

// flushRisks writes the records of files and updates the totals and the indexes.
func (a *apply) flushRisks() {
	for _, f := range a.risks {
		f.rec.Counted = 0
		if f.rec.union() != 0 {
			f.rec.cover(a.tx, f.id, a.covered(f.id))
			a.tx.Set(key1(tableRisks, f.id), encode(f.rec))
		} else if f.stored {
			a.tx.Delete(key1(tableRisks, f.id))
		}
		a.noteRisks(f)
		is := f.rec.contribution()
		if is == f.was {
			continue
		}
		a.addTotal(f.was.risks, -1, -int64(f.was.size))
		a.addTotal(is.risks, 1, int64(is.size))
		if (is.risks^f.was.risks)&safety.HasDamage != 0 {
			a.m.noteDamage(a.tx)
		}
		for class, risk := range listedRisks {
			if is.risks&^f.was.risks&risk != 0 {
				a.tx.Set(unsafeKey(class, f.id), nil)
			} else if f.was.risks&^is.risks&risk != 0 {
				a.tx.Delete(unsafeKey(class, f.id))
			}
		}
	}
}

// noteRisks keeps TransientRecord.HasRisks, which saves the other files under construction a read in each entry.
func (a *apply) noteRisks(f fileRisks) {
	has := f.rec.union() != 0
	if a.version() < wire.OpenFilesVersion || !has && !f.stored || a.files.getInAnyVolume(a.tx, f.id) != nil {
		return
	}
	if t := a.transient.getInAnyVolume(a.tx, f.id); t != nil && t.HasRisks != has {
		t.HasRisks = has
		a.transient.touch(a.tx, f.id)
	}
}

func (m *Machine) noteDamage(r statestore.Reader) {
	m.hasDamage.Store(allRisks(r)&safety.HasDamage != 0)
}

func unsafeKey(class int, id eggs.InodeID) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableUnsafe, byte(class)}, uint64(id))
}

// addTotal changes the total of the files that have exactly these risks.
func (a *apply) addTotal(risks safety.Risks, files, bytes int64) {
	if risks == 0 {
		return
	}
	k := []byte{tableRiskTotal, byte(risks)}
	if v, ok := a.tx.Get(k); ok {
		files, bytes = files+int64(u64(v)), bytes+int64(u64(v[8:]))
	}
	if files == 0 {
		a.tx.Delete(k)
		return
	}
	a.tx.Set(k, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(files)), uint64(bytes)))
}

func allRisks(r statestore.Reader) (all safety.Risks) {
	riskTotals(r, func(risks safety.Risks, _, _ uint64) { all |= risks })
	return all
}

func riskTotals(r statestore.Reader, f func(risks safety.Risks, files, bytes uint64)) {
	r.Scan([]byte{tableRiskTotal}, []byte{tableRiskTotal + 1}, false, func(k, v []byte) bool {
		f(safety.Risks(k[1]), u64(v), u64(v[8:]))
		return true
	})
}
