package gateway

import "hash"

// minAsyncSize is how many bytes are worth a goroutine: MD5 takes some 30 µs for them.
const minAsyncSize = 16 << 10

// asyncHash is a hash that is calculated while its caller goes on. An MD5 takes longer than all else that is done to a
// large object.
type asyncHash struct {
	hash.Hash
	buf  []byte
	busy chan struct{} // nil: nothing is being calculated
}

// Write implements io.Writer.
func (a *asyncHash) Write(p []byte) (int, error) {
	a.wait()
	if len(p) < minAsyncSize {
		return a.Hash.Write(p)
	}
	a.buf = append(a.buf[:0], p...)
	busy := make(chan struct{})
	a.busy = busy
	go func() {
		defer close(busy)
		_, _ = a.Hash.Write(a.buf) // hashes take everything
	}()
	return len(p), nil
}

// Sum implements hash.Hash.
func (a *asyncHash) Sum(b []byte) []byte {
	a.wait()
	return a.Hash.Sum(b)
}

func (a *asyncHash) wait() {
	if a.busy != nil {
		<-a.busy
		a.busy = nil
	}
}
