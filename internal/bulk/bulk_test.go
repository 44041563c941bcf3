package bulk

import (
	"bytes"
	"io"
	"net"
	"testing"
)

type recorder struct {
	net.Conn
	got    []byte
	writes int
	err    error
}

func (r *recorder) Write(p []byte) (int, error) {
	r.got, r.writes = append(r.got, p...), r.writes+1
	return len(p), r.err
}

func TestGather(t *testing.T) {
	const records, size = 33, 16<<10 + 22
	var want []byte
	raw := &recorder{}
	c := &Conn{Conn: raw}
	send := func(n int) func() error {
		return func() (err error) {
			for i := 0; i < n && err == nil; i++ {
				record := bytes.Repeat([]byte{byte(i)}, size)
				want = append(want, record...)
				_, err = c.Write(record)
			}
			return err
		}
	}
	if err := Gather(c, send(records)); err != nil || raw.writes != 3 || !bytes.Equal(raw.got, want) {
		t.Errorf("%d of %d bytes in %d writes: %v", len(raw.got), len(want), raw.writes, err)
	}
	if err := send(1)(); err != nil || !bytes.Equal(raw.got, want) {
		t.Errorf("a later record is held back: %v", err)
	}
	raw.err = io.ErrClosedPipe
	for _, n := range []int{1, records} {
		if err := Gather(c, send(n)); err != raw.err {
			t.Errorf("%d records on a broken connection: %v", n, err)
		}
	}
}
