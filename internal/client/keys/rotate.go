package keys

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	keyTimeout = 10 * time.Second // in total for nodes that do not respond; a restart takes less
	keyPause   = 100 * time.Millisecond
)

// Rotation is the progress of a rotation of the cluster's key.
type Rotation struct {
	Old, New string // ids of keys
	File     string // the key file of this client; it has both keys until the rotation is finished
	Nodes    int    // members of the cluster; all have reached this phase
	Finished bool   // the old key is no longer accepted
}

// Rotate generates a new cluster key, and installs it on all nodes and in this client's key file. Both keys are
// valid until it is called with finish. It is idempotent, and resumes an interrupted rotation. If the key file is a
// copy from a rotation that was finished elsewhere, a call without finish begins a new rotation. Kinds: Conflict
// during another rotation, Invalid if finish comes first. Other errors name the nodes that are not done.
func Rotate(ctx context.Context, c *client.Client, finish bool) (Rotation, error) {
	if c.Connection().KeyFile == nil {
		return Rotation{}, rpc.Fail("RotateKey", 0, "", eggs.E("", eggs.Unsupported, "a key file is required"))
	}
	r := &keyRotation{c: c, file: c.Connection().KeyFile.Path}
	err := r.run(ctx, finish)
	done := Rotation{File: r.file, Nodes: len(r.members), Finished: finish && err == nil}
	if r.key != nil {
		done.Old, done.New = r.key.Old(), r.key.Young()
	}
	return done, rpc.Fail("RotateKey", 0, "", err)
}

// keyRotation is one call of Rotate.
type keyRotation struct {
	c       *client.Client
	file    string
	key     *auth.Key // the content of the file
	members []*wire.NodeFact
}

func (r *keyRotation) run(ctx context.Context, finish bool) (err error) {
	if r.key, err = auth.LoadKey(r.file); err != nil {
		return err
	}
	phase, err := r.key.Phase()
	if err != nil {
		return err
	}
	if finish && r.key.Old() == "" {
		return eggs.E("", eggs.Invalid, "the key is not being replaced: begin without --finish")
	}
	if err := r.listMembers(ctx); err != nil {
		return err
	}
	if phase == auth.Signing && !finish {
		// Nodes acknowledge a phase that they have passed, so repeating it would succeed without a new key.
		ended, err := r.oldKeyEnded(ctx)
		if err != nil {
			return err
		}
		if ended {
			if err := r.finish(ctx); err != nil {
				return err
			}
			phase = auth.Alone
		}
	}
	if phase == auth.Alone {
		// Bring all nodes to this file's phase. That also verifies that they can write their key files.
		if err := r.advanceTo(ctx, auth.Alone); err != nil || finish {
			return err
		}
		if err := r.begin(ctx); err != nil {
			return err
		}
	}
	for _, p := range []auth.Phase{auth.Accepting, auth.Signing} {
		if err := r.advanceTo(ctx, p); err != nil {
			return err
		}
	}
	if phase != auth.Signing {
		if err := r.save(r.key.In(auth.Signing)); err != nil {
			return err
		}
	}
	if !finish {
		return nil
	}
	return r.finish(ctx)
}

// begin makes the new key. Listed keys without a recorded signer get the old key as theirs, so that the list shows
// them as expired unless they are renewed.
func (r *keyRotation) begin(ctx context.Context) error {
	next, err := r.key.Rotate()
	if err != nil {
		return err
	}
	if err := r.save(next); err != nil {
		return err
	}
	keys, err := listKeys(ctx, r.c)
	if err != nil {
		return err
	}
	for _, k := range keys {
		if k.Signer != "" || k.Revoked != 0 {
			continue
		}
		fact := &wire.KeyFact{Id: k.Id, Name: k.Name, Role: k.Role, Signer: next.Old()}
		if err := putKey(ctx, r.c, &wire.PutKey{Key: fact}); err != nil {
			return err
		}
	}
	return nil
}

// finish retires the old key, on all nodes and then in the file.
func (r *keyRotation) finish(ctx context.Context) error {
	if err := r.advanceTo(ctx, auth.Alone); err != nil {
		return err
	}
	return r.save(r.key.In(auth.Alone))
}

// oldKeyEnded reports whether any member refuses the old key, which means that somebody has finished the rotation, or
// has begun to. It tries the key, because nodes do not report their phase.
func (r *keyRotation) oldKeyEnded(ctx context.Context) (ended bool, err error) {
	old := r.key.Only(r.key.Old())
	err = r.eachMember(ctx, func(node eggs.NodeID) error {
		accepted, err := acceptsKey(ctx, r.c, node, old)
		ended = ended || err == nil && !accepted
		return err
	})
	return ended, err
}

func (r *keyRotation) save(key *auth.Key) error {
	if err := key.Save(r.file); err != nil {
		return err
	}
	r.key = key
	return nil
}

// listMembers lists the nodes that belong to the cluster, whether they run or not.
func (r *keyRotation) listMembers(ctx context.Context) error {
	facts, err := r.c.Facts(ctx)
	if err != nil {
		return err
	}
	for _, n := range facts.Nodes {
		if !n.Removed && !n.Lost {
			r.members = append(r.members, n)
		}
	}
	return nil
}

// advanceTo moves all members to phase p.
func (r *keyRotation) advanceTo(ctx context.Context, p auth.Phase) error {
	req := &wire.ChangeKey{Ring: r.key.In(p).Text()}
	return r.eachMember(ctx, func(node eggs.NodeID) error {
		msg, err := r.c.CallNode(ctx, node, wire.MethodChangeKey, req,
			func() wire.Message { return &wire.ChangeKeyReply{} })
		if err != nil {
			return err
		}
		return msg.(*wire.ChangeKeyReply).Error.AsError()
	})
}

// eachMember calls do for all members, one after the other. It fails if do fails for some, and names them.
func (r *keyRotation) eachMember(ctx context.Context, do func(eggs.NodeID) error) error {
	until := time.Now().Add(keyTimeout)
	var failures []string
	kind := eggs.Unavailable
	for _, n := range r.members {
		err := retryUntil(ctx, until, func() error { return do(eggs.NodeID(n.Id)) })
		if err == nil {
			continue
		}
		if k := eggs.KindOf(err); !rpc.Retryable(k) {
			kind = k
		}
		failures = append(failures, fmt.Sprintf("node %s at %s: %v", eggs.NodeID(n.Id), n.Address, err))
	}
	if len(failures) == 0 {
		return nil
	}
	return &eggs.Error{Kind: kind, Err: fmt.Errorf("%d of %d nodes are not done; run it again when they are "+
		"healthy or removed from the cluster:\n%s", len(failures), len(r.members), strings.Join(failures, "\n"))}
}

// retryUntil calls do until it succeeds, fails permanently, or the deadline has passed.
func retryUntil(ctx context.Context, until time.Time, do func() error) error {
	for {
		err := do()
		if err == nil || !rpc.Retryable(eggs.KindOf(err)) || time.Now().After(until) {
			return err
		}
		if !backoff.Sleep(ctx, keyPause) {
			return ctx.Err()
		}
	}
}

// acceptsKey reports whether a node accepts a connection that is made with key.
func acceptsKey(ctx context.Context, c *client.Client, node eggs.NodeID, key *auth.Key) (bool, error) {
	nodes := c.Routes().GetNodes()
	i := slices.IndexFunc(nodes, func(n *wire.RouteNode) bool { return n.Id == uint64(node) })
	if i < 0 {
		return false, eggs.E("", eggs.Unavailable, "its address is not known")
	}
	dial, err := rpc.Dialer(c.Connection().Network, key, 0)
	if err != nil {
		return false, err
	}
	ctx, cancel := progress.WithTimeout(ctx, rpc.DialTimeout)
	defer cancel()
	conn, err := dial(ctx, nodes[i].Address, wire.ALPNRPC)
	if err == nil { // the node has shown a certificate that key has signed
		conn.Close()
		return true, nil
	}
	if eggs.KindOf(err) == eggs.Permission {
		return false, nil
	}
	return false, err
}
