package blockd

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

const (
	// transferBytes is what is read, verified and written at a time: large
	// enough that system calls do not show, small enough to stay in a
	// processor's cache between them.
	transferBytes = 512 << 10
	// wakeBytes is how much of a block has to arrive before the goroutine that receives it is woken. It
	// takes no more at a time, so that it verifies the bytes while the processor's own cache has them.
	wakeBytes = 256 << 10
	// requestBuffer holds a request's header, which is about 70 bytes.
	requestBuffer = 4 << 10
	// lingerTime is how long a refused peer has to read the error before the connection is reset.
	lingerTime = 500 * time.Millisecond
)

var transfers = sync.Pool{New: func() any { return new([transferBytes]byte) }}

var tables = sync.Pool{New: func() any { b := make([]byte, 0, 8<<10); return &b }}

// conn is one connection.
type conn struct {
	server *Server
	nc     net.Conn
	in     *bufio.Reader
	wake   wire.Wake
	listed listing
	last   time.Time // when the deadlines were last set
	began  time.Time // when the present request arrived, or left the queue
	known  bool      // has shown a certificate
	secure bool      // TLS: the peer has the cluster's key
	failed bool      // the present request has failed

	priority diskqueue.Priority // of the present request
	lastPut  *wire.PutBlock
	unwatch  func() // see begin
	queued   queuedSender
}

// errHangUp ends a connection on which the error was sent already, or can't be sent.
var errHangUp = errors.New("hang up")

// ServeConn serves requests until the peer hangs up, sends something that is no request, is too slow, or is evicted
// (see connTable). It closes the connection.
func (s *Server) ServeConn(nc net.Conn) {
	c := &conn{server: s, nc: nc, wake: wire.Wake{Conn: nc}, queued: queuedSender{nc: nc}}
	c.in = bufio.NewReaderSize(&c.queued, requestBuffer)
	_, c.secure = nc.(*tls.Conn)
	nc.SetDeadline(time.Now().Add(s.config.Stall))
	if err := s.conns.add(c); err != nil {
		c.refuse(err)
		nc.Close()
		return
	}
	defer s.conns.remove(c)
	defer nc.Close()
	for first := true; ; first = false {
		_, err := c.in.Peek(1)
		if !s.conns.activate(c) {
			if first {
				c.refuse(s.conns.errFull())
			}
			return
		}
		if err != nil {
			return
		}
		if admits := s.config.Admits; admits != nil && !admits(nc) {
			return
		}
		c.last = time.Time{}
		c.progress()
		var req wire.BlockRequest
		if err := wire.ReadBlockFrame(c.in, &req); err != nil {
			if k := eggs.KindOf(err); k == eggs.Invalid || k == eggs.TooLarge {
				c.refuse(err)
			}
			return
		}
		c.began, c.failed = time.Now(), false
		c.queued.expect(&req)
		err = c.serve(&req)
		s.count(methodOf(&req), time.Since(c.began), c.failed)
		if err != nil {
			if !errors.Is(err, errHangUp) {
				c.refuse(err)
			}
			return
		}
		idle := s.config.Stall // a peer without a certificate does not keep a connection for long
		if c.known {
			idle = s.config.Idle
		}
		nc.SetDeadline(time.Now().Add(idle))
		s.conns.deactivate(c)
	}
}

// serve answers one request. It returns nil when another may follow.
func (c *conn) serve(req *wire.BlockRequest) error {
	list := req.GetList()
	if list == nil {
		c.listed = listing{}
	}
	if c.priority = diskqueue.Client; req.Priority != wire.BlockRequest_CLIENT {
		if admitted, err := c.enqueue(req); !admitted {
			return err
		}
	}
	switch {
	case req.GetPut() != nil:
		c.lastPut = req.GetPut()
		return c.write(req.GetPut().Certificate, true, c.put)
	case req.GetPuts() != nil:
		return c.putBlocks(req.GetPuts().Certificates)
	case req.GetZeros() != nil:
		return c.write(req.GetZeros().Certificate, false, c.putZeros)
	case req.GetGet() != nil:
		return c.get(req.GetGet())
	case req.GetErase() != nil:
		return c.erase(req.GetErase().Certificate)
	case req.GetCheck() != nil:
		return c.check(req.GetCheck().Certificate)
	case list != nil:
		return c.list(list)
	}
	return eggs.E("blockd.ServeConn", eggs.Unsupported, "an operation that this version does not know")
}

// progress gives the peer another Stall of time.
func (c *conn) progress() {
	now := time.Now()
	if now.Sub(c.last) > c.server.config.Stall/16 {
		c.last = now
		c.nc.SetDeadline(now.Add(c.server.config.Stall))
	}
}

// beginReply is called before the first byte of an answer is written.
func (c *conn) beginReply() {
	c.queued.stop()
	c.progress()
}

// reply sends an answer that nothing follows.
func (c *conn) reply(r *wire.BlockReply) error {
	c.beginReply()
	if err := wire.WriteBlockFrame(c.nc, r); err != nil {
		return errHangUp
	}
	return nil
}

// fail answers with an error, and reads the left remaining bytes of the request, so that the
// connection can go on.
func (c *conn) fail(err error, left int64) error {
	c.failed = metrics.IsFailure(eggs.KindOf(err))
	if e := c.reply(&wire.BlockReply{Error: wire.ErrorOf(err)}); e != nil {
		return e
	}
	for left > 0 {
		c.progress()
		n, err := io.CopyN(io.Discard, c.in, min(left, transferBytes))
		left -= n
		if err != nil {
			return errHangUp
		}
	}
	return nil
}

// refuse answers with an error before the connection is closed, and lingers so
// that a peer in the middle of sending gets to read it.
func (c *conn) refuse(err error) {
	c.nc.SetDeadline(time.Now().Add(lingerTime))
	if wire.WriteBlockFrame(c.nc, &wire.BlockReply{Error: wire.ErrorOf(err)}) != nil {
		return
	}
	if w, ok := c.nc.(interface{ CloseWrite() error }); ok {
		w.CloseWrite()
	}
	io.CopyN(io.Discard, c.nc, transferBytes)
}

// certOf reads a certificate. It fails with Kind Invalid, after which
// the connection cannot go on.
func certOf(c *wire.Certificate) (auth.BlockCert, error) {
	if c == nil || c.Block == 0 || c.Disk == 0 {
		return auth.BlockCert{}, eggs.E("blockd.ServeConn", eggs.Invalid, "a request without a certificate")
	}
	cert := auth.BlockCert{
		Disk: eggs.DiskID(c.Disk), Block: eggs.BlockID(c.Block),
		Size: c.Size, CRC: c.Crc, Mark: c.Mark,
	}
	copy(cert.Label[:], c.Label)
	return cert, nil
}

func checkSize(size uint32) error {
	if size == 0 || size%pageSize != 0 || size > eggs.MaxBlock {
		return eggs.E("blockd.ServeConn", eggs.Invalid, "a block is whole pages, and not more than MaxBlock")
	}
	return nil
}

// authorize reads a certificate for a whole block, and verifies its size and its MAC.
func (c *conn) authorize(
	op string, wc *wire.Certificate, ok func(auth.BlockCert, []byte) bool,
) (auth.BlockCert, error) {
	cert, err := certOf(wc)
	if err != nil {
		return cert, err
	}
	if err := checkSize(cert.Size); err != nil {
		return cert, err
	}
	if !ok(cert, wc.Mac) {
		return cert, forbidden(op, cert)
	}
	c.known = true
	return cert, nil
}

// forbidden returns the error for a wrong certificate.
func forbidden(op string, cert auth.BlockCert) error {
	return &eggs.Error{
		Op: op, Name: "disk " + cert.Disk.String() + " block " + cert.Block.String(),
		Kind: eggs.Permission, Err: errors.New("the certificate is not one of this cluster's key"),
	}
}

// table returns a pooled buffer of n bytes, to be given back.
func table(n int) *[]byte {
	b := tables.Get().(*[]byte)
	if cap(*b) < n {
		*b = make([]byte, n)
	}
	*b = (*b)[:n]
	return b
}
