package raftshard

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// callerCheckKeys is how many keys a query reads between two checks for its caller: under a second on a hard disk.
const callerCheckKeys = 64

// queryReader counts the keys that a query reads, and ends the query when its caller has gone. A statestore.Reader
// returns no errors, and a short result would look like missing records. So it unwinds the query with a panic.
type queryReader struct {
	ctx     context.Context
	view    statestore.Reader
	keys    int
	aborted bool
}

func (r *queryReader) count() {
	if r.keys++; r.keys%callerCheckKeys == 0 && r.ctx.Err() != nil {
		r.aborted = true
		panic(r.ctx.Err())
	}
}

func (r *queryReader) Get(key []byte) ([]byte, bool) {
	r.count()
	return r.view.Get(key)
}

func (r *queryReader) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	r.count()
	r.view.Scan(lo, hi, reverse, func(k, v []byte) bool {
		r.count()
		return f(k, v)
	})
}

// end must be deferred. It passes the count to report, if that is not nil, and sets err if the query was aborted.
func (r *queryReader) end(report func(context.Context, int), err *error) {
	if report != nil {
		report(r.ctx, r.keys)
	}
	if r.aborted {
		_ = recover()
		*err = &eggs.Error{Op: queryOp, Kind: eggs.Unavailable, Err: r.ctx.Err()}
	}
}
