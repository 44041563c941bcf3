package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// adoptSpan moves the CLEAN span of a scratch file to the end of another file under construction, and removes the
// scratch file.
func (a *apply) adoptSpan(v *wire.AdoptSpan) (*wire.Result, error) {
	scratch, from, err := a.writing(v.Scratch)
	if err != nil {
		return nil, err
	}
	id, t, err := a.writing(v.File)
	if err != nil {
		return nil, err
	}
	s, ok := spanRecord(a.tx, scratch, from.File.Last)
	if id == scratch || from.File.Spans != 1 || from.File.isShared() || !ok || len(s.locations) == 0 ||
		wire.SpanState(from.State) != wire.SpanState_CLEAN {
		return nil, fail(eggs.Conflict, scratch, "", "it has not one span of blocks that is CLEAN")
	}
	if err := atEnd(id, t, v.Offset, s.SpanRecord.Size); err != nil {
		return nil, err
	}
	a.dropLast(scratch, from, s)
	a.appendSpan(id, t, s)
	a.certified(t, s)
	a.transient.put(a.tx, scratch, nil)
	return nil, nil
}
