package raftgroup

import (
	"encoding/binary"
	"fmt"
	"slices"

	"eggsfs/eggs"
)

// ping sends a ping with our reports, and the heartbeats when their round has come. It closes a connection on
// which nothing came back for long.
func (p *peer) ping(now int64) {
	p.mu.Lock()
	l, stale, want := p.link, p.tableStale, p.wantTable
	p.wantTable = false
	isFar := p.host.monitor.links.isFar(p.speed.trips.median())
	var beats []heartbeat
	if now >= p.heartbeatsAt {
		beats, p.heartbeats = p.heartbeats, nil
		p.heartbeatsAt = now + int64(p.host.cfg.Timers.heartbeatRound())
	}
	if l != nil {
		p.tableStale = false
	}
	p.mu.Unlock()
	if l == nil {
		return
	}
	l.checkBacklog(now)
	if now-p.acked.Load() > int64(p.host.cfg.Timers.Hung) {
		p.host.log.Warn("giving up a connection that is silent", "node", p.id)
		l.out.close()
		return
	}
	l.expire(now)
	if stale {
		p.host.sendTable(l.out)
	}
	for len(beats) > 0 {
		part := beats[:min(len(beats), 4*eggs.Groups)]
		beats = beats[len(part):]
		err := l.out.put(frameHeartbeats, 0, 0, false, func(b []byte) []byte {
			b = binary.LittleEndian.AppendUint16(b, uint16(len(part)))
			for _, x := range part {
				b = binary.LittleEndian.AppendUint16(b, uint16(x.group))
				b = appendU64(b, x.id, x.term)
			}
			return b
		})
		if err != nil { // their calls time out, or end with the connection
			break
		}
	}
	var bits byte
	if want {
		bits |= pingWantTable
	}
	if isFar {
		bits |= pingFar
	}
	if slices.Contains(p.host.mesh.Load().Relays, p.id) {
		bits |= pingRelay
	}
	_ = l.call(framePing, 0, p.host.cfg.Timers.Hung, false,
		func(b []byte) []byte { return p.host.appendPingBody(b, bits) },
		func(body []byte, err error) {
			if err != nil {
				return
			}
			l.echoed.Store(now)
			answer, err := p.host.takePingBody(p, body)
			if err != nil {
				l.out.close()
				return
			}
			p.speed.saysSlow.Store(answer&answerSlow != 0)
			p.mu.Lock()
			p.speed.trips.add(now, p.host.now(), p.host.cfg.Timers.Ping)
			p.mu.Unlock()
			if want { // its table came before its answer
				p.tableAt.Store(now)
				p.host.monitor.nudge()
			}
		})
}

// Bits of the first byte of a ping and its answer.
const (
	pingDraining  = 1 // give me no more leaderships
	pingWantTable = 2 // answer with your whole table first
	pingRelay     = 4 // send me relay frames
	pingFar       = 8 // in a ping: your answers take much longer than those of another node
	answerSlow    = 8 // in an answer: most nodes say so of me, so let me lead last

	pingLogShift = 4 // the upper four bits are a logReport
)

// selfReport is what a node's pings say about the node itself.
type selfReport struct {
	draining bool // it takes no leaderships
	log      logReport
}

// appendPingBody writes the body of a ping and of its answer; doc.go has it.
func (h *Host) appendPingBody(b []byte, bits byte) []byte {
	downs, version := h.monitor.reports()
	b = appendU64(b, h.incarnation, version)
	bits |= byte(h.monitor.log.report.Load()) << pingLogShift
	if h.givesLeadershipsAway() {
		bits |= pingDraining
	}
	b = binary.LittleEndian.AppendUint16(append(b, bits), uint16(len(downs)))
	for _, n := range downs {
		b = appendU64(b, uint64(n))
	}
	return b
}

// takePingBody reads that body, and returns its bits.
func (h *Host) takePingBody(p *peer, body []byte) (byte, error) {
	r := cursor{b: body}
	incarnation, version, bits, n := r.u64(), r.u64(), r.u8(), int(r.u16())
	if n > maxPeers {
		return 0, fmt.Errorf("%w: %d nodes reported down", errMalformed, n)
	}
	downs := make([]eggs.NodeID, 0, n)
	for range n {
		downs = append(downs, eggs.NodeID(r.u64()))
	}
	if err := r.err("ping"); err != nil {
		return 0, err
	}
	says := selfReport{draining: bits&pingDraining != 0, log: logReport(bits >> pingLogShift)}
	stalled := h.monitor.log.stalled.Load() > 0
	p.mu.Lock()
	// An answer may be older than a report that came already. If it took the report back, all nodes
	// would wait for the next ping before they take the groups of that node over.
	changed := false
	if p.pings.newest(incarnation, version) {
		logMatters := says.log != p.says.log && (stalled || says.log == logStalled)
		changed = !slices.Equal(downs, p.downs) || says.draining != p.says.draining || logMatters
		p.downs, p.says = downs, says
	}
	p.downsAt = h.now()
	p.mu.Unlock()
	if changed {
		h.monitor.nudge()
	}
	return bits, nil
}
