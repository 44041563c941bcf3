package cdc

import (
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// requestKey identifies a client's request.
type requestKey struct{ session, sequence uint64 }

// transaction is one unfinished transaction, as every replica knows it from the log. Its callers wait here for the
// answer.
type transaction struct {
	id  uint64
	rec *wire.CdcTransaction // never changed

	once     sync.Once
	decided  chan struct{} // closed when reply is set
	reply    *wire.CdcReply
	finished bool       // its done is applied; guarded by Machine.mu
	inode    inodeState // of a preallocated inode; guarded by Machine.mu
}

func newTransaction(id uint64, rec *wire.CdcTransaction) *transaction {
	return &transaction{id: id, rec: rec, decided: make(chan struct{})}
}

// decide gives the answer to the waiting callers. Only the first answer counts. A later one can only repeat it, see
// "Replay" in doc.go.
func (t *transaction) decide(reply *wire.CdcReply) {
	t.once.Do(func() {
		t.reply = reply
		close(t.decided)
	})
}

func (t *transaction) isDecided() bool {
	select {
	case <-t.decided:
		return true
	default:
		return false
	}
}

func (t *transaction) request() requestKey {
	return requestKey{t.rec.Request.Session, t.rec.Request.Sequence}
}

// resource is what only one transaction at a time may work on: a name in a directory, or, when the name is empty, a
// directory's inode.
type resource struct {
	dir  uint64
	name string
}

// resources lists what the transaction works on, each once.
func (t *transaction) resources() []resource { return resources(t.rec.Request, t.rec.Id) }

// resources lists what a request works on. id is the directory that a mkdir makes, or 0.
func resources(r *wire.CdcRequest, id uint64) []resource {
	switch op := r.GetOp().(type) {
	case *wire.CdcRequest_Mkdir:
		own := []resource{{op.Mkdir.Dir, op.Mkdir.Name}}
		if id != 0 {
			own = append(own, resource{id, ""})
		}
		return own
	case *wire.CdcRequest_Rmdir:
		own := []resource{{op.Rmdir.Dir, op.Rmdir.Name}}
		if op.Rmdir.Target != 0 {
			own = append(own, resource{op.Rmdir.Target, ""})
		}
		return own
	case *wire.CdcRequest_RenameFile:
		from := resource{op.RenameFile.FromDir, op.RenameFile.From}
		return []resource{from, {op.RenameFile.ToDir, op.RenameFile.To}}
	case *wire.CdcRequest_RenameDirectory:
		d := op.RenameDirectory
		return []resource{{d.FromDir, d.From}, {d.ToDir, d.To}, {d.Target, ""}}
	case *wire.CdcRequest_ResurrectDirectory:
		d := op.ResurrectDirectory
		return []resource{{d.Dir, d.Name}, {d.Target, ""}}
	case *wire.CdcRequest_ForgetRemoved:
		return []resource{{op.ForgetRemoved.Dir, ""}}
	case *wire.CdcRequest_LinkFile:
		return []resource{{op.LinkFile.Dir, op.LinkFile.Name}}
	case *wire.CdcRequest_AnchorFile:
		return []resource{{op.AnchorFile.Dir, op.AnchorFile.Name}}
	case *wire.CdcRequest_AddLink:
		own := []resource{{op.AddLink.Dir, op.AddLink.Name}}
		if from := op.AddLink.Source; from != nil {
			own = append(own, resource{from.Dir, from.Name})
		}
		return own
	case *wire.CdcRequest_HardUnlink:
		return []resource{{op.HardUnlink.Dir, op.HardUnlink.Name}}
	case *wire.CdcRequest_DeleteVersion:
		return []resource{{op.DeleteVersion.Dir, op.DeleteVersion.Name}}
	case *wire.CdcRequest_SetObjectLock:
		return []resource{{op.SetObjectLock.Dir, op.SetObjectLock.Name}}
	}
	return nil
}

// isTransaction reports whether the request needs steps in shards.
func isTransaction(r *wire.CdcRequest) bool { return verbs.OperationOf(r).Kind == verbs.Transaction }

// refusal returns an error for a reply.
func refusal(op string, kind eggs.Kind, dir uint64, name, text string) *wire.Error {
	return &wire.Error{Op: op, Kind: uint32(kind), Inode: dir, Name: name, Text: text}
}

func refused(op string, kind eggs.Kind, dir uint64, name, text string) *wire.CdcReply {
	return &wire.CdcReply{Error: refusal(op, kind, dir, name, text)}
}
