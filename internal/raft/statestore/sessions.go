package statestore

import (
	"encoding/binary"

	"eggsfs/eggs"
)

// Sessions is the table by which a group answers every request exactly once. It is in the machine's own keys,
// all of which begin with Prefix:
//
//	Prefix 's' session(8)              → client(8) last(8) lowest(8) highest(8), and owner(8) unless that is 0
//	Prefix 'a' session(8) sequence(8)  → the answer given
//	Prefix 'd' due(8) session(8)       → nothing: when to check whether the session ended
//	Prefix 'n'                         → sessions opened so far(8)
//
// Numbers are big-endian, so that keys sort as they count. A session ends SessionLife of the group's time
// after its last request. The due key is written when a session opens, and only Expire moves it. So a request
// costs no more writes than its record and its answer.
//
// Sequences start at 1. A client keeps its unanswered requests within SessionWindow of each other, which
// bounds the answers of a session.
type Sessions struct {
	Prefix byte
	owner  uint64
}

// Of returns the table as a caller sees it that may use only its own sessions. Open records the owner, and the sessions
// of others are unknown to Begin and Lookup. The owner 0 may use all.
func (s Sessions) Of(owner uint64) Sessions { return Sessions{s.Prefix, owner} }

func (s Sessions) owns(r sessionRecord) bool { return s.owner == 0 || s.owner == r.owner }

// Limits of sessions.
const (
	// SessionLife is how long a silent session lasts, in nanoseconds. Longer keeps the ids and names of dead
	// clients longer. After a shorter time, a client that was cut off can't learn the outcome of its requests
	// any more.
	SessionLife eggs.Time = 3600 * 1e9
	// SessionWindow bounds the answers kept for a session: a sequence must be less than this above the lowest
	// unanswered one. It is far above what a client has in flight.
	SessionWindow = 4096
)

// SessionState is what Begin found.
type SessionState uint8

// The states of a request.
const (
	SessionNew       SessionState = iota // to be executed now, and then given to Answer
	SessionAnswered                      // executed before: this was the answer
	SessionUnknown                       // no such session, or it ended: not to be executed
	SessionForgotten                     // the client has said that it knows the answer
	SessionFull                          // SessionWindow or more above the lowest not answered
)

type sessionRecord struct {
	client  uint64
	last    eggs.Time
	lowest  uint64 // not answered
	highest uint64 // begun: above it there is no answer to look for
	owner   uint64
}

// Open makes a session and returns its id, which is never 0.
func (s Sessions) Open(tx Tx, now eggs.Time, client uint64) uint64 {
	counter := s.key('n')
	var n uint64
	if v, ok := tx.Get(counter); ok && len(v) == 8 {
		n = binary.BigEndian.Uint64(v)
	}
	for {
		n++
		id := mixID(client ^ n*0x9e3779b97f4a7c15)
		if id == 0 || id == 1<<64-1 {
			continue // 0 means none; the keys of the other would have no upper bound
		}
		if _, taken := s.record(tx, id); taken {
			continue
		}
		tx.Set(counter, binary.BigEndian.AppendUint64(nil, n))
		s.put(tx, id, sessionRecord{client: client, last: now, lowest: 1, owner: s.owner})
		tx.Set(s.key('d', uint64(now+SessionLife), id), nil)
		return id
	}
}

// Begin must be called before a request of a session is executed. It keeps the session alive, and removes the
// answers below lowest.
func (s Sessions) Begin(
	tx Tx, session, sequence, lowest uint64, now eggs.Time,
) (answer []byte, state SessionState) {
	r, ok := s.record(tx, session)
	if !ok || !s.owns(r) || r.last+SessionLife <= now {
		return nil, SessionUnknown
	}
	r.last = now
	if lowest > sequence {
		lowest = sequence // it is not answered itself
	}
	if lowest > r.lowest {
		end := min(lowest, r.lowest+SessionWindow) // none can be above
		for q := r.lowest; q < end; q++ {
			tx.Delete(s.key('a', session, q))
		}
		r.lowest = lowest
	}
	fresh := sequence > r.highest && sequence-r.lowest < SessionWindow
	if fresh {
		r.highest = sequence
	}
	s.put(tx, session, r)
	switch {
	case sequence < r.lowest:
		return nil, SessionForgotten
	case sequence-r.lowest >= SessionWindow:
		return nil, SessionFull
	case fresh:
		return nil, SessionNew
	}
	if answer, ok = tx.Get(s.key('a', session, sequence)); ok {
		return answer, SessionAnswered
	}
	return nil, SessionNew
}

// Answer records the answer to a request for which Begin returned SessionNew.
func (s Sessions) Answer(tx Tx, session, sequence uint64, answer []byte) {
	tx.Set(s.key('a', session, sequence), answer)
}

// Lookup returns the recorded answer to a request, if there is one. A leader calls it before it proposes.
func (s Sessions) Lookup(r Reader, session, sequence uint64) ([]byte, bool) {
	if s.owner != 0 {
		if rec, _ := s.record(r, session); !s.owns(rec) {
			return nil, false
		}
	}
	return r.Get(s.key('a', session, sequence))
}

// Live reports whether a request of the session would be executed.
func (s Sessions) Live(r Reader, session uint64, now eggs.Time) bool {
	rec, ok := s.record(r, session)
	return ok && rec.last+SessionLife > now
}

// Awaits reports whether the client may still ask for the answer to a request: its session lives, and has not
// confirmed the answer. A machine that answers later than it applies the request checks this before Answer.
func (s Sessions) Awaits(r Reader, session, sequence uint64, now eggs.Time) bool {
	rec, ok := s.record(r, session)
	return ok && rec.last+SessionLife > now && sequence >= rec.lowest
}

// Due returns when Expire next has something to check, if ever. A machine may cache it: a session that opens
// is never due before the others.
func (s Sessions) Due(r Reader) (due eggs.Time, ok bool) {
	r.Scan(s.key('d'), s.key('e'), false, func(k, _ []byte) bool {
		due, ok = eggs.Time(binary.BigEndian.Uint64(k[2:])), true
		return false
	})
	return due, ok
}

// Expire checks up to limit sessions that are due, and removes those that ended. It returns them, so that the
// machine can drop what it keeps for them.
func (s Sessions) Expire(tx Tx, now eggs.Time, limit int) (ended []uint64) {
	var due [][]byte
	tx.Scan(s.key('d'), s.key('d', uint64(now)+1), false, func(k, _ []byte) bool {
		if len(due) == limit {
			return false
		}
		due = append(due, append([]byte(nil), k...))
		return true
	})
	for _, k := range due {
		tx.Delete(k)
		id := binary.BigEndian.Uint64(k[10:])
		r, ok := s.record(tx, id)
		switch {
		case !ok:
		case r.last+SessionLife > now:
			tx.Set(s.key('d', uint64(r.last+SessionLife), id), nil)
		default:
			s.end(tx, id)
			ended = append(ended, id)
		}
	}
	return ended
}

// Count returns the number of sessions.
func (s Sessions) Count(r Reader) (n uint64) {
	r.Scan(s.key('s'), s.key('t'), false, func(_, _ []byte) bool { n++; return true })
	return n
}

func (s Sessions) end(tx Tx, id uint64) {
	var answers [][]byte
	tx.Scan(s.key('a', id), s.key('a', id+1), false, func(k, _ []byte) bool {
		answers = append(answers, append([]byte(nil), k...))
		return true
	})
	for _, k := range answers {
		tx.Delete(k)
	}
	tx.Delete(s.key('s', id))
}

func (s Sessions) record(r Reader, id uint64) (rec sessionRecord, ok bool) {
	v, ok := r.Get(s.key('s', id))
	if !ok || len(v) != 32 && len(v) != 40 {
		return rec, false
	}
	if len(v) == 40 {
		rec.owner = binary.BigEndian.Uint64(v[32:])
	}
	return sessionRecord{
		owner:   rec.owner,
		client:  binary.BigEndian.Uint64(v),
		last:    eggs.Time(binary.BigEndian.Uint64(v[8:])),
		lowest:  binary.BigEndian.Uint64(v[16:]),
		highest: binary.BigEndian.Uint64(v[24:]),
	}, true
}

func (s Sessions) put(tx Tx, id uint64, r sessionRecord) {
	v := make([]byte, 0, 40)
	for _, n := range [...]uint64{r.client, uint64(r.last), r.lowest, r.highest} {
		v = binary.BigEndian.AppendUint64(v, n)
	}
	if r.owner != 0 {
		v = binary.BigEndian.AppendUint64(v, r.owner)
	}
	tx.Set(s.key('s', id), v)
}

func (s Sessions) key(table byte, numbers ...uint64) []byte {
	k := make([]byte, 2, 2+8*len(numbers))
	k[0], k[1] = s.Prefix, table
	for _, n := range numbers {
		k = binary.BigEndian.AppendUint64(k, n)
	}
	return k
}

// mixID spreads session ids, so that a session of one group is not mistaken for one of another group. It is a
// bijection.
func mixID(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
