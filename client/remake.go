package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/internal/erasure"
	"eggsfs/internal/rpc"
)

// remade is a range of some blocks of a span, made from the same range of others.
type remade struct {
	want   []int
	from   uint32   // in each block
	blocks [][]byte // by position, the wanted ones among them
	bufs   []*erasure.Buffer
}

// release frees the memory; nothing of it may be used any more.
func (m *remade) release() {
	for _, b := range m.bufs {
		b.Release()
	}
	m.bufs = nil
}

// remake makes [from, to) of the wanted blocks from D others, which it asks for in the order given. The result must be
// released, after an error too.
func (sr *spanRead) remake(ctx context.Context, want []int, from, to uint32, order []int) (*remade, error) {
	from, to = erasure.PageRange(from, to-from)
	made := &remade{want: want, from: from, blocks: make([][]byte, len(sr.span.certs))}
	if err := sr.collect(ctx, made, to, order); err != nil {
		return made, err
	}
	return made, erasure.Rebuild(sr.span.layout, made.blocks, want)
}

// answer is how the read of one block ended.
type answer struct {
	block int
	bytes []byte
	err   error
}

// collect reads up to to of D blocks. When one fails the next is asked, and also when one is late. It returns when all
// reads have ended.
func (sr *spanRead) collect(ctx context.Context, made *remade, to uint32, order []int) (err error) {
	get, stop := context.WithCancelCause(ctx)
	answers := make(chan answer, len(order))
	var asked []int // those that have not answered
	ask := func() {
		b := order[0]
		order, asked = order[1:], append(asked, b)
		buf := erasure.NewBuffer(int(to - made.from))
		made.bufs = append(made.bufs, buf)
		go func() {
			err := sr.get(get, piece{b, made.from, to}, intoBuffer(buf.Bytes, made.from))
			answers <- answer{b, buf.Bytes, err}
		}()
	}
	defer func() {
		stop(errOvertaken)
		for range asked {
			<-answers
		}
	}()
	begun, late, times := time.Now(), make(chan struct{}, 1), &sr.reader.c.badDisks.times
	w := &watched{due: func() { late <- struct{}{} }}
	times.watch.add(w, sr.span.certs[0].Block>>8, begun.Add(times.least()))
	defer w.remove()
	for need := int(sr.span.layout.Parity.D); need > 0; {
		for len(asked) < need && len(order) > 0 {
			ask()
		}
		if len(asked) == 0 {
			return sr.tooFew(need)
		}
		select {
		case a := <-answers:
			asked = slices.DeleteFunc(asked, func(b int) bool { return b == a.block })
			if a.err == nil {
				made.blocks[a.block] = a.bytes
				need--
			} else if ctx.Err() != nil {
				return rpc.TimeoutError(ctx, false, nil)
			}
		case <-late:
			wait := lateLeast
			if len(order) > 0 {
				wait = sr.patience(piece{asked[0], made.from, to}, begun, 1)
			}
			if wait == 0 {
				ask()
				wait = lateLeast
			}
			w.again(wait)
		}
	}
	return nil
}

// order lists the blocks to make others from, without those that failed: the good ones, and those that come last, as
// their disks are avoided. The wanted ones are at the end.
func (sr *spanRead) order(want []int) (good, others []int) {
	cluster := sr.reader.c.rpc.Map()
	sr.mu.Lock()
	defer sr.mu.Unlock()
	for b := range sr.span.certs {
		switch {
		case sr.bad[b] != nil || slices.Contains(want, b):
		case sr.avoided(cluster, b):
			others = append(others, b)
		default:
			good = append(good, b)
		}
	}
	for _, b := range want {
		if sr.bad[b] == nil {
			others = append(others, b)
		}
	}
	return good, others
}
