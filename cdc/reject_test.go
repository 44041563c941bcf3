package cdc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestRetryAfterPolicyChange: the leader checked the versions policy before it looked up the session, so the retry of
// a finished request got Permission in place of its original reply.
func TestRetryAfterPolicyChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		var policies eggs.Policies
		policies.Versions.Deletable = true
		w.group.at().cdc.policies = func(context.Context, eggs.InodeID) (eggs.Policies, error) { return policies, nil }
		edge := &wire.EdgeRef{Time: 1, Target: w.file(root, "a"), Owned: true}
		deleteVersion := func() *wire.CdcRequest {
			return w.number(&wire.CdcRequest{Op: &wire.CdcRequest_DeleteVersion{
				DeleteVersion: &wire.DeleteVersion{Dir: root, Name: "a", Edge: edge},
			}})
		}
		request := deleteVersion()
		first := w.until(request)
		w.quiesce()

		policies.Versions.Deletable = false
		if again, err := w.try(request); err != nil || !proto.Equal(again, first) {
			t.Errorf("the retry returned %v (%v), want %v", again, err, first)
		}
		if reply, err := w.try(deleteVersion()); !errors.Is(err, eggs.Permission) {
			t.Errorf("a new request returned %v (%v), want an error of Kind Permission", reply, err)
		}
	})
}
