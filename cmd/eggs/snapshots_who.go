package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/private"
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
	return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", cmp.Or(quoted(a.KeyName), a.KeyID, "(cluster key)"),
		display.Cell(a.Host), user, display.Cell(a.Program), display.Cell(a.Job))
}

// showActors is snapshots --who.
func showActors(ctx context.Context, o *options, c *client.Client, paths []string) error {
	keys, err := private.MaintenanceOf(c).ActorKeys(ctx)
	if err != nil {
		return err
	}
	items := []versionItem{}
	for _, p := range paths {
		more, err := endedVersionsAt(ctx, c, p)
		if err != nil {
			return err
		}
		for _, item := range more {
			items = append(items, item.withActor(keys[item.actor.GetKey()]))
		}
	}
	return printVersions(o, slices.Values(items), true)
}

// withActor returns an item as --who shows it.
func (i versionItem) withActor(keyName string) versionItem {
	i.Actor = actorItemOf(i.actor, keyName)
	if i.movedAway {
		i.State = history.Elsewhere
	}
	return i
}

func (i versionItem) actorCells() string { return formatChangeTime(i.Until) + "\t" + i.Actor.cells() }

// endedVersionsAt is versionsAt without current versions. It begins with what has happened to the directory at p, or
// to the highest directory above p that is gone.
func endedVersionsAt(ctx context.Context, c *client.Client, p string) ([]versionItem, error) {
	p, err := fspath.Clean(p)
	if err != nil {
		return nil, err
	}
	items, err := versionsAt(ctx, c, p)
	if err != nil || p == "/" {
		return items, err
	}
	items = slices.DeleteFunc(items, func(i versionItem) bool { return i.Until == nil })
	top, err := highestMissing(ctx, c, p)
	if err != nil {
		return nil, err
	}
	dir, name, err := c.NameOf(ctx, top)
	if err != nil {
		return nil, err
	}
	versions, err := c.Versions(ctx, dir, name)
	above := slices.DeleteFunc(versionItems(versions, top, false), func(v versionItem) bool {
		listed := func(i versionItem) bool { return i.Path == v.Path && i.Since.Equal(v.Since) }
		return v.Kind != eggs.KindDirectory.String() || slices.ContainsFunc(items, listed)
	})
	return append(above, items...), err
}

// highestMissing returns the shortest prefix of a path that does not exist, or the path.
func highestMissing(ctx context.Context, c *client.Client, p string) (string, error) {
	for ; path.Dir(p) != p; p = path.Dir(p) {
		if _, err := c.Walk(ctx, path.Dir(p)); !errors.Is(err, eggs.NotExist) && !errors.Is(err, eggs.NotDir) {
			return p, err
		}
	}
	return p, nil
}
