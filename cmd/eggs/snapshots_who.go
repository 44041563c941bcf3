package main

import (
	"cmp"
	"fmt"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/client/history"
	"eggsfs/internal/display"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// actorItem is an actor in JSON.
type actorItem struct {
	KeyID   string  `json:"key_id,omitempty"` // absent for the cluster key
	KeyName string  `json:"key_name,omitempty"`
	Host    string  `json:"host,omitempty"`
	UID     *uint32 `json:"uid,omitempty"`
	Program string  `json:"program,omitempty"`
	Job     string  `json:"job,omitempty"`
}

func actorItemOf(a *wire.Actor, keyName string) *actorItem {
	if a == nil {
		return nil
	}
	item := &actorItem{KeyName: keyName, Host: a.Host, UID: a.Uid, Program: a.Program, Job: a.Job}
	if a.Key != 0 {
		item.KeyID = auth.KeyID(a.Key).String()
	}
	return item
}

// cells returns the columns KEY, HOST, USER, PROGRAM and JOB.
func (a *actorItem) cells() string {
	if a == nil {
		return "-\t-\t-\t-\t-"
	}
	user := "-"
	if a.UID != nil {
		user = fmt.Sprint(*a.UID)
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", cmp.Or(cli.Quoted(a.KeyName), a.KeyID, "(cluster key)"),
		display.Cell(a.Host), user, display.Cell(a.Program), display.Cell(a.Job))
}

// withActor returns the item of a version as --who shows it. keys has the names that the version lacks.
func (i versionItem) withActor(v history.Item, keys map[uint64]string) versionItem {
	if v.Actor != nil {
		i.Actor = actorItemOf(v.Actor.Wire(), cmp.Or(v.KeyName, keys[v.Actor.Key]))
	}
	if v.MovedAway { // it was removed only later, so not by that actor
		i.State = history.Elsewhere
	}
	return i
}

func (i versionItem) actorCells() string {
	return cli.FormatChangeTime(i.Until) + "\t" + i.Actor.cells()
}
