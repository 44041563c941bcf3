package node

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// This file has the parts of TestVolumes about what a confined key learns outside the requests to shards.

// checkRoutesAndFacts: the cluster map and the facts name no volume and no key.
func checkRoutesAndFacts(x, other *tenant) {
	var seen []byte
	err := x.conn.Stream(x.Context(), wire.MethodWatchRoutes, &wire.WatchRoutes{}, func(b []byte) error {
		seen = bytes.Clone(b)
		return io.EOF
	})
	if len(seen) == 0 {
		x.Fatalf("no routes: %v", err)
	}
	answer, err := call(x, wire.MethodCdcQuery,
		&wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}}, &wire.CdcAnswer{})
	require.NoError(x, err)
	facts, err := answer.MarshalVT()
	require.NoError(x, err)
	seen = append(seen, facts...)
	who := other.key.Holder()
	for what, secret := range map[string][]byte{
		"id": binary.LittleEndian.AppendUint64(nil, uint64(other.root)), "name": []byte(who.Name),
		"key": binary.LittleEndian.AppendUint64(nil, uint64(who.Key)),
	} {
		if bytes.Contains(seen, secret) {
			x.Errorf("the routes or the facts have the %s of another volume", what)
		}
	}
	if _, err := call(x, wire.MethodCdcQuery, &wire.CdcQuery{
		Query: &wire.CdcQuery_ListVolumes{ListVolumes: &wire.ListVolumes{}},
	}, &wire.CdcAnswer{}); !errors.Is(err, eggs.Permission) {
		x.Errorf("ListVolumes: %v", err)
	}
	err = x.conn.Call(x.Context(), wire.MethodNodeStatus, &wire.GetNodeStatus{}, &wire.NodeStatus{})
	if !errors.Is(err, eggs.Permission) {
		x.Errorf("NodeStatus, which lists volumes: %v", err)
	}
}

// checkRecallStreams: a confined key can learn the id of an unconfined client from its locks. By watching that id it
// took over the client's stream, and received the recalls of its registrations in other volumes.
func checkRecallStreams(x, other *tenant) {
	const id = 47
	owner := watchRecalls(x.T, dialWith(x.T, x.n, x.n.key, wire.NewHello(0, 0, "test")), id)
	intruder := watchRecalls(x.T, x.conn, id)
	for _, dir := range []eggs.InodeID{other.dir, eggs.Root, x.dir} {
		x.n.replicas.holders.Recall(id, &wire.Recall{Registration: &wire.RegistrationState{Dir: uint64(dir)}})
	}
	if r := <-intruder; r.GetRegistration().GetDir() != uint64(x.dir) {
		x.Fatalf("a confined key received %v", r)
	}
	if r := <-owner; r.GetRegistration().GetDir() != uint64(other.dir) {
		x.Errorf("the client received %v", r)
	}
}

// checkListKeys: a node that checks some keys gets only those, however many there are.
func checkListKeys(x, other *tenant) {
	id := uint64(other.key.Holder().Key)
	answer, err := x.n.client.QueryCDC(x.Context(), &wire.CdcQuery{
		Query: &wire.CdcQuery_ListKeys{ListKeys: &wire.ListKeys{Ids: []uint64{id, id + 1, id}}},
	})
	if keys := answer.GetKeys(); err != nil || len(keys) != 1 || keys[0].Id != id {
		x.Errorf("ListKeys of one key returned %v: %v", keys, err)
	}
}

// checkRotation: a key that is renewed stays confined, and cannot have the key of another volume renewed.
func checkRotation(x, other *tenant) {
	operator := open(x.T, x.n, x.n.dir.Identity().KeyFile)
	rotated, err := keys.Rotate(x.Context(), operator, false)
	require.NoError(x, err)
	renew := func(of *tenant) (*wire.RenewKeyReply, error) {
		return call(x, wire.MethodRenewKey,
			&wire.RenewKey{Certificate: of.key.Outdated(rotated.New)}, &wire.RenewKeyReply{})
	}
	if _, err := renew(other); !errors.Is(err, eggs.Permission) {
		x.Errorf("the renewal of another volume's key: %v", err)
	}
	reply, err := renew(x)
	require.NoError(x, err)
	x.key, err = x.key.Renewed(reply.Certificate, reply.Authority)
	require.NoError(x, err)
	_, err = keys.Rotate(x.Context(), operator, true)
	require.NoError(x, err)

	x.conn = dialWith(x.T, x.n, x.key, wire.NewHello(0, 0, "test"))
	if !x.exists(x.dir) || x.exists(other.dir) || x.exists(eggs.Root) {
		x.Error("the renewed key does not see exactly its volume")
	}
	x.must(x.create("renewed").Verbs...)
	keys, err := keys.List(x.Context(), operator)
	require.NoError(x, err)
	for _, k := range keys {
		if (k.State == client.KeyValid) != (k.Name == x.key.Holder().Name) {
			x.Errorf("the key %s is %v", k.Name, k.State)
		}
	}
}
