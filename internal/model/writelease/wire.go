package writelease

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Link names the lease under which a file is published.
type Link = wire.LinkLease

// RightsOf decodes rights, which may be nil.
func RightsOf(w *wire.WriteRights) Rights {
	r := Rights{Shared: w.GetShared()}
	for _, x := range w.GetRanges() {
		r.Ranges = append(r.Ranges, Range{x.GetStart(), x.GetEnd(), x.GetWrite()})
	}
	return r
}

// Wire encodes the rights.
func (r Rights) Wire() *wire.WriteRights {
	w := &wire.WriteRights{Shared: r.Shared}
	for _, x := range r.Ranges {
		w.Ranges = append(w.Ranges, &wire.WriteRange{Start: x.Start, End: x.End, Write: x.Write})
	}
	return w
}

// Valid reports whether decoded rights are well-formed. Recalls may split ranges beyond MaxRanges.
func (r Rights) Valid() bool {
	at := int64(0)
	for _, x := range r.Ranges {
		if x.Start < at || x.End <= x.Start {
			return false
		}
		at = x.End
	}
	return len(r.Ranges) <= 2*MaxRanges && (r.Shared == None || r.Shared == Append || r.Shared == Replace)
}

// RequestOf decodes a request. nil is one that conflicts with nothing.
func RequestOf(w *wire.WriteRequest) Request {
	return Request{
		Mode: w.GetMode(), Start: w.GetStart(), End: w.GetEnd(), Limit: w.GetLimit(), UID: w.GetUid(),
		ToDir: eggs.InodeID(w.GetToDir()), ToName: w.GetToName(), ReadOnly: w.GetReadOnly(),
		Continues: w.GetContinues(),
	}
}

// Wire encodes the request.
func (q Request) Wire(number uint64) *wire.WriteRequest {
	return &wire.WriteRequest{
		Number: number, Mode: q.Mode, Start: q.Start, End: q.End, Limit: q.Limit, Uid: q.UID,
		ToDir: uint64(q.ToDir), ToName: q.ToName, ReadOnly: q.ReadOnly, Continues: q.Continues,
	}
}

// Valid reports whether a request is well-formed.
func (q Request) Valid() bool {
	if len(q.ToName) > eggs.MaxName {
		return false
	}
	if q.IsRange() {
		return 0 <= q.Start && q.Start < q.End
	}
	return None <= q.Mode && q.Mode <= Open && q.Start == 0 && q.End == End
}
