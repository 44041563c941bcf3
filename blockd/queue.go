package blockd

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// setRepairRates divides the repair traffic among the disks. s.mu is held.
func (s *Server) setRepairRates() {
	bytes := diskqueue.RepairRate(s.config.RepairRate, len(s.byID))
	for _, d := range s.byID {
		d.queue.SetRate(diskqueue.Repair, diskqueue.Rate{Bytes: bytes, Spinning: d.spinning()})
	}
}

// enqueue has a background request wait for its turn, without a slot. If it is not admitted, it has been answered.
func (c *conn) enqueue(req *wire.BlockRequest) (admitted bool, err error) {
	keys := c.server.config.Auth
	op, wc, valid := "blockd.Check", req.GetCheck().GetCertificate(), keys.CheckRead
	switch put := req.GetPut(); {
	case put.GetCertificate().GetOpen():
		op, wc, valid = "blockd.Put", put.Certificate, keys.CheckOpen
	case put != nil:
		op, wc, valid = "blockd.Put", put.Certificate, keys.CheckWrite
	case req.GetGet() != nil:
		op, wc = "blockd.Get", req.GetGet().Certificate
	case req.GetCheck() == nil:
		return true, nil
	}
	cert, err := c.authorize(op, wc, valid) // so that strangers can't use up the rate
	if err != nil {
		return false, err
	}
	s, err := c.server.serving(wc.Disk, req.GetPut() != nil)
	if err != nil {
		return false, c.fail(err, 0)
	}
	c.priority = diskqueue.Scrub // also for a priority that this version does not know
	if req.Priority == wire.BlockRequest_REPAIR {
		c.priority = diskqueue.Repair
	}
	bytes := cert.Size
	if get := req.GetGet(); get != nil {
		bytes = min(bytes, get.Length)
	}
	ctx, cancel := context.WithCancel(c.server.ctx)
	defer cancel()
	done, priority := make(chan error, 1), c.priority
	go func() { done <- s.queue.Wait(ctx, priority, diskqueue.CostOf(int64(cert.Size), int64(bytes))) }()
	tick := time.NewTicker(queuedEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			c.began = time.Now()
			if eggs.KindOf(err) == eggs.Canceled {
				err = errStopping
			}
			if err != nil {
				return false, c.fail(&eggs.Error{Op: "blockd.Disk", Name: s.name(), Err: err}, 0)
			}
			err = c.reply(&wire.BlockReply{Admitted: true})
			return err == nil, err
		case <-tick.C:
			if err := s.refuseIfHung(req.GetPut() != nil); err != nil {
				return false, c.fail(err, 0)
			}
			if err := c.reply(&wire.BlockReply{Queued: true}); err != nil {
				return false, err
			}
		}
	}
}

// begin is Server.begin for the connection's present request, which lower priorities then yield to until end.
// Meanwhile the peer gets more time whenever bytes move, since one call on a slow link can outlast any deadline.
func (c *conn) begin(disk uint64, write bool) (*service, error) {
	s, err := c.server.begin(disk, write)
	if err == nil {
		s.queue.Begin(c.priority)
		c.queued.start(s)
		stall := c.server.config.Stall
		c.unwatch = progress.Watch(c.nc, min(stall, hungAfter)/4, func() {
			c.nc.SetDeadline(time.Now().Add(stall))
			s.slots.working.Mark()
			c.server.slots.working.Mark()
		})
	}
	return s, err
}

func (c *conn) end(s *service) {
	c.queued.stop()
	c.unwatch()
	s.queue.End(c.priority)
	c.server.end(s)
}
