package memcluster

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sort"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

func (n *Node) serveBlocks(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		n.mu.Lock()
		if n.listen == nil || n.starting {
			n.mu.Unlock()
			conn.Close()
			continue
		}
		n.blocks[conn] = struct{}{}
		n.mu.Unlock()
		n.w.wg.Go(func() {
			defer conn.Close()
			r := bufio.NewReaderSize(conn, 64<<10)
			for n.request(conn, r) == nil {
			}
			n.mu.Lock()
			delete(n.blocks, conn)
			n.mu.Unlock()
		})
	}
}

// request answers one request. An error ends the connection.
func (n *Node) request(conn net.Conn, r *bufio.Reader) error {
	req := &wire.BlockRequest{}
	if err := wire.ReadBlockFrame(r, req); err != nil {
		return err
	}
	var cert *wire.Certificate
	switch op := req.Op.(type) {
	case *wire.BlockRequest_Put:
		cert = op.Put.Certificate
	case *wire.BlockRequest_Puts:
		cert = op.Puts.Certificates[0]
	case *wire.BlockRequest_Zeros:
		cert = op.Zeros.Certificate
	case *wire.BlockRequest_Get:
		cert = op.Get.Certificate
	case *wire.BlockRequest_Erase:
		cert = op.Erase.Certificate
	case *wire.BlockRequest_Check:
		cert = op.Check.Certificate
	case *wire.BlockRequest_List:
		return n.w.disks[eggs.DiskID(op.List.Disk)].list(conn, op.List)
	}
	d := n.w.disks[eggs.DiskID(cert.GetDisk())]
	if d == nil || d.Node != n {
		return refuse(conn, eggs.E("memcluster.Block", eggs.NotExist, "no such disk"))
	}
	d.mu.Lock()
	err, stall := d.err, d.stall
	d.mu.Unlock()
	if stall {
		for d.stalls() && n.up() {
			time.Sleep(10 * time.Millisecond)
		}
		return errors.New("stalled")
	}
	if err == nil {
		err = d.takeBusy()
	}
	if err != nil {
		refuse(conn, err)
		return err
	}
	if err := d.admit(conn, req); err != nil {
		return err
	}
	c := blockCert(cert)
	switch op := req.Op.(type) {
	case *wire.BlockRequest_Put:
		return d.put(conn, r, cert)
	case *wire.BlockRequest_Puts:
		return d.put(conn, r, op.Puts.Certificates...)
	case *wire.BlockRequest_Zeros:
		data := make([]byte, c.Size)
		return d.put(conn, bytes.NewReader(append(erasure.PageCRCs(nil, data), data...)), cert)
	case *wire.BlockRequest_Get:
		if op.Get.Stream {
			d.mu.Lock()
			d.streams++
			d.mu.Unlock()
		}
		return d.get(conn, c, cert.Mac, op.Get.Offset, op.Get.Length)
	case *wire.BlockRequest_Erase:
		return d.erase(conn, c, cert.Mac)
	default:
		return d.check(conn, c, cert.Mac)
	}
}

// admit keeps a request queued for as long as Queue or Saturate says.
func (d *Disk) admit(conn net.Conn, req *wire.BlockRequest) error {
	background := req.Priority != wire.BlockRequest_CLIENT
	d.mu.Lock()
	wait := d.saturated
	if background {
		wait = d.queue
		d.background++
	}
	d.mu.Unlock()
	for ; wait > 0; wait -= time.Second {
		if time.Sleep(time.Second); !background && !req.AcceptsQueued {
			continue
		}
		if err := wire.WriteBlockFrame(conn, &wire.BlockReply{Queued: true}); err != nil {
			return err
		}
	}
	if !background {
		return nil
	}
	return wire.WriteBlockFrame(conn, &wire.BlockReply{Admitted: true})
}

func (d *Disk) stalls() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stall
}

func refuse(conn net.Conn, err error) error {
	return wire.WriteBlockFrame(conn, &wire.BlockReply{Error: wire.ErrorOf(err)})
}

func denied() error { return eggs.E("memcluster.Block", eggs.Permission, "wrong certificate") }

func blockCert(cert *wire.Certificate) auth.BlockCert {
	c := auth.BlockCert{
		Disk: eggs.DiskID(cert.Disk), Block: eggs.BlockID(cert.Block), Size: cert.Size, CRC: cert.Crc, Mark: cert.Mark,
	}
	copy(c.Label[:], cert.Label)
	return c
}

// put answers a PutBlock, or with several certificates a PutBlocks.
func (d *Disk) put(conn net.Conn, r io.Reader, certs ...*wire.Certificate) error {
	keys := d.w.Key.Blocks()
	for _, cert := range certs {
		if c := blockCert(cert); !keys.CheckWrite(c, cert.Mac) && !(cert.Open && keys.CheckOpen(c, cert.Mac)) {
			refuse(conn, denied())
			return denied()
		}
	}
	blocks := make([]*block, len(certs))
	for i, cert := range certs {
		var err error
		if blocks[i], err = d.receive(r, cert); err != nil {
			return err
		}
	}
	if blocks[0] != nil {
		d.wait()
	}
	reply := &wire.BlockReply{}
	for i, cert := range certs {
		c := blockCert(cert)
		one := &wire.BlockReply{Proof: &wire.Proof{Disk: cert.Disk, Block: cert.Block, Mac: keys.WriteProof(c)}}
		if err := d.store(c, blocks[i]); err != nil {
			one = &wire.BlockReply{Error: wire.ErrorOf(err)}
		}
		reply.Puts = append(reply.Puts, one)
	}
	if len(certs) == 1 {
		reply = reply.Puts[0]
	}
	d.mu.Lock()
	d.syncs++
	took := d.perPut * time.Duration(len(certs))
	d.mu.Unlock()
	time.Sleep(took)
	return wire.WriteBlockFrame(conn, reply)
}

// receive reads the payload of a put. It returns no block if the disk discards them.
func (d *Disk) receive(r io.Reader, cert *wire.Certificate) (*block, error) {
	payload := wire.PutPayload(cert)
	d.mu.Lock()
	discard := d.discard
	d.mu.Unlock()
	if discard {
		_, err := io.CopyN(io.Discard, r, payload)
		return nil, err
	}
	b := &block{data: make([]byte, cert.Size), written: time.Now(), pages: make([]byte, payload-int64(cert.Size))}
	if _, err := io.ReadFull(r, b.pages); err != nil {
		return nil, err
	}
	_, err := io.ReadFull(r, b.data)
	return b, err
}

func (d *Disk) store(c auth.BlockCert, b *block) error {
	if b == nil {
		return nil
	}
	if bad, _, _ := erasure.CheckPages(b.pages, b.data); bad >= 0 || erasure.CombinePages(b.pages) != c.CRC {
		return eggs.E("memcluster.Put", eggs.Corrupt, "the checksum is wrong")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.gone[c.Block] {
		return eggs.E("memcluster.Put", eggs.Stale, "the block was erased")
	}
	d.blocks[c.Block] = b
	return nil
}

func (d *Disk) get(conn net.Conn, c auth.BlockCert, mac []byte, offset, length uint32) error {
	if !d.w.Key.Blocks().CheckRead(c, mac) {
		return refuse(conn, denied())
	}
	d.mu.Lock()
	b := d.blocks[c.Block]
	d.gets++
	d.mu.Unlock()
	d.wait()
	if b == nil {
		return refuse(conn, eggs.E("memcluster.Get", eggs.NotExist, "no such block"))
	}
	from, to := erasure.PageRange(offset, length)
	if uint64(to) > uint64(len(b.data)) || length == 0 {
		return refuse(conn, eggs.E("memcluster.Get", eggs.Invalid, "beyond the block"))
	}
	reply := &wire.BlockReply{FirstPage: from / eggs.PageSize, Bytes: to - from}
	if err := wire.WriteBlockFrame(conn, reply); err != nil {
		return err
	}
	bufs := net.Buffers{b.pages[from/eggs.PageSize*4 : to/eggs.PageSize*4], b.data[from:to]}
	_, err := bufs.WriteTo(conn)
	return err
}

func (d *Disk) erase(conn net.Conn, c auth.BlockCert, mac []byte) error {
	keys := d.w.Key.Blocks()
	if !keys.CheckErase(c, mac) {
		return refuse(conn, denied())
	}
	d.mu.Lock()
	delete(d.blocks, c.Block)
	d.gone[c.Block] = true
	d.mu.Unlock()
	return wire.WriteBlockFrame(conn, &wire.BlockReply{Proof: &wire.Proof{
		Disk: uint64(d.ID), Block: uint64(c.Block), Mac: keys.EraseProof(c),
	}})
}

func (d *Disk) check(conn net.Conn, c auth.BlockCert, mac []byte) error {
	if !d.w.Key.Blocks().CheckRead(c, mac) {
		return refuse(conn, denied())
	}
	d.mu.Lock()
	b := d.blocks[c.Block]
	d.mu.Unlock()
	if b == nil {
		return refuse(conn, eggs.E("memcluster.Check", eggs.NotExist, "no such block"))
	}
	if bad, _, _ := erasure.CheckPages(b.pages, b.data); bad >= 0 {
		return refuse(conn, eggs.E("memcluster.Check", eggs.Corrupt, "a page is wrong"))
	}
	return wire.WriteBlockFrame(conn, &wire.BlockReply{})
}

func (d *Disk) list(conn net.Conn, l *wire.ListBlocks) error {
	if _, ok := conn.(*tls.Conn); !ok {
		return refuse(conn, eggs.E("memcluster.List", eggs.Permission, "blocks are listed over TLS only"))
	}
	if d == nil {
		return refuse(conn, eggs.E("memcluster.List", eggs.NotExist, "no such disk"))
	}
	if err := d.takeBusy(); err != nil {
		return refuse(conn, err)
	}
	d.mu.Lock()
	reply := &wire.BlockReply{End: true}
	for id, b := range d.blocks {
		if uint64(id) > l.After {
			reply.Blocks = append(reply.Blocks, &wire.BlockInfo{
				Id:   uint64(id),
				Size: uint32(len(b.data)), Written: b.written.UnixNano(),
			})
		}
	}
	d.mu.Unlock()
	sort.Slice(reply.Blocks, func(i, j int) bool { return reply.Blocks[i].Id < reply.Blocks[j].Id })
	if n := int(l.Limit); n < len(reply.Blocks) {
		reply.Blocks, reply.End = reply.Blocks[:n], false
	}
	return wire.WriteBlockFrame(conn, reply)
}
