package sim

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// answerKey identifies a change: a client's by session and sequence, a step of a transaction by its number.
type answerKey struct {
	group eggs.GroupID
	step  bool
	a, b  uint64
}

// answer is the first answer that was given to a request.
type answer struct {
	sum   uint64
	reply wire.Message
}

// checkRepeat checks that a repeated request gets the answer that the first one got (34).
func (w *World) checkRepeat(l message, m wire.Message) {
	switch q := l.body.(type) {
	case *wire.ShardRequest:
		reply := m.(*wire.ShardReply)
		reply = &wire.ShardReply{ // its lease may differ between responses
			Error: reply.Error, Results: reply.Results, Time: reply.Time, Steps: reply.Steps,
			EndedLinks: reply.EndedLinks, NewPlaces: reply.NewPlaces,
		}
		if len(q.Steps) > 0 {
			if reply.Error != nil {
				return // none was done
			}
			for i, s := range reply.Steps {
				w.checkRepeatedStep(l.to, q.Steps[i], s)
			}
		} else if q.Fence != nil {
			w.checkRepeatedStep(l.to, q, reply)
		} else if q.Session != 0 {
			w.checkSameAnswer(answerKey{l.to, false, q.Session, q.Sequence}, reply, reply.Error)
		}
	case *wire.CdcRequest:
		if q.Session != 0 {
			reply := m.(*wire.CdcReply)
			w.checkSameAnswer(answerKey{l.to, false, q.Session, q.Sequence}, reply, reply.Error)
		}
	}
}

func (w *World) checkRepeatedStep(to eggs.GroupID, q *wire.ShardRequest, reply *wire.ShardReply) {
	if (len(q.Verbs) > 1 || q.Verbs[0].GetTakeRemoved() != nil) && reply.Error == nil {
		w.mu.Lock()
		w.oneSteps.count(q.Verbs)
		w.mu.Unlock()
	}
	w.checkSameAnswer(answerKey{to, true, q.Fence.Transaction, uint64(q.Fence.Step)}, reply, reply.Error)
}

// oneSteps counts the successful answers to transactions of one step: of mkdirs, rmdirs, renames, and those that
// forget removed directories.
type oneSteps [4]int

func (n *oneSteps) count(verbs []*wire.Verb) {
	switch {
	case verbs[0].GetCreateDirectory() != nil:
		n[0]++
	case verbs[0].GetTakeRemoved() != nil:
		n[3]++
	case verbs[1].GetRemoveOwner() != nil:
		n[1]++
	default:
		n[2]++
	}
}

func (w *World) checkSameAnswer(key answerKey, reply wire.Message, refusal *wire.Error) {
	switch eggs.Kind(refusal.GetKind()) {
	case eggs.BadSession, eggs.Stale, eggs.Busy, eggs.Unavailable, eggs.Indeterminate:
		return // nothing was executed, or nothing is remembered any more
	}
	sum := sumOf(reply)
	w.mu.Lock()
	first, ok := w.answers[key]
	if !ok {
		w.answers[key] = answer{sum, reply}
	}
	w.mu.Unlock()
	if ok && first.sum != sum {
		w.fault(34, "group %v: request %x %d was answered first %v, and later %v", key.group, key.a, key.b,
			first.reply, reply)
	}
}
