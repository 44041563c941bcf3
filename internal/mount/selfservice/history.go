package selfservice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/client/past"
	"eggsfs/internal/errkind"
	"eggsfs/internal/mount/mountctl"
)

const (
	// pageBytes of items end a page. The rest of an attribute is for those at the position of the last one.
	pageBytes = mountctl.MaxValue - 8<<10
	// edgesPerRequest are about those of a page of deleted files.
	edgesPerRequest = 500
	// maxEntryPages of current entries end a page too, so that a call in a large directory returns within a second.
	maxEntryPages = 50
)

var errEnough = errors.New("the rest is not needed")

// tagSeed keeps users from finding out which program has a history.Item.ActorTag.
var tagSeed = maphash.MakeSeed()

// position orders the versions in a directory. As a cursor it is "HASH.END", and stays valid while they are collected.
type position struct{ hash, end uint64 }

func positionOf(v *client.Version) position {
	return position{eggs.NameHash(v.Name), cmp.Or(uint64(v.To), math.MaxUint64)}
}

func parsePosition(cursor string) (p position, err error) {
	hash, end, _ := strings.Cut(cursor, ".")
	if p.hash, err = number(hash); err == nil {
		p.end, err = number(end)
	}
	return p, err
}

// historyPage collects the versions that follow a position, as far as a user may see them.
type historyPage struct {
	*Service
	Question
	oneName     bool
	start, last position
	keys        map[uint64]string // nil until an actor needs it
	bytes       int
	page        mountctl.Page[json.RawMessage]
}

// history answers mountctl.HistoryAttr, or with oneName mountctl.VersionsAttr.
func (s *Service) history(ctx context.Context, q Question, cursor string, oneName bool) (any, error) {
	start, err := parsePosition(cursor)
	if err != nil {
		return nil, err
	}
	// For getxattr(2) the kernel checks only the right to read a directory. Sizes and times need that to search it.
	if err := s.past.CheckSearch(ctx, q.User, q.Dir); err != nil {
		return nil, err
	}
	p := &historyPage{Service: s, Question: q, oneName: oneName, start: start}
	before := max(start.hash, 1) - 1
	if oneName {
		err = p.addNameAfter(ctx, before)
	} else {
		add := func(versions []client.Version) error { return p.add(ctx, versions) }
		var next uint64
		if next, err = s.client.HistoryAfter(ctx, q.Dir, before, edgesPerRequest, s.entryPages, add); next != 0 {
			p.page.Next = fmt.Sprint(next, ".", uint64(math.MaxUint64))
		}
	}
	if err == errEnough {
		err = nil
	}
	return p.page, errkind.IgnoreNotExist(err) // a directory that has been collected was empty
}

// addNameAfter adds the name that has the hash of the start, which may be a past or a current one.
func (p *historyPage) addNameAfter(ctx context.Context, before uint64) error {
	var name string
	err := p.client.PastAfter(ctx, p.Dir, before, 1, func(versions []client.Version) error {
		name = versions[0].Name
		return errEnough
	})
	if err != nil && err != errEnough {
		return err
	}
	if eggs.NameHash(name) != p.start.hash {
		entries, _, _, err := p.client.ReadDir(ctx, p.Dir, before, 1, false)
		if err != nil || len(entries) == 0 || eggs.NameHash(entries[0].Name) != p.start.hash {
			return err
		}
		name = entries[0].Name
	}
	versions, err := p.client.AllVersions(ctx, p.Dir, name)
	if err != nil {
		return err
	}
	return p.add(ctx, versions)
}

// add adds the versions of one name. It fails with errEnough when the page is full.
func (p *historyPage) add(ctx context.Context, versions []client.Version) error {
	for item, v := range client.ItemsOf(versions, p.oneName) {
		at := positionOf(v)
		if at.hash == p.start.hash && at.end <= p.start.end {
			continue
		}
		switch err := p.checkVisible(ctx, v); {
		case eggs.KindOf(err) == eggs.Permission:
			if item.State == history.Deleted {
				p.page.Hidden = max(p.page.Hidden, v.To)
			}
			continue
		case err != nil:
			return err
		case p.bytes > pageBytes && at != p.last:
			p.page.Next = fmt.Sprint(p.last.hash, ".", p.last.end)
			return errEnough
		}
		if err := p.showActor(ctx, &item); err != nil {
			return err
		}
		encoded, err := json.Marshal(item)
		if err != nil {
			return err
		}
		p.page.Items = append(p.page.Items, encoded)
		p.bytes += len(encoded) + len(",")
		p.last = at
	}
	return nil
}

// checkVisible fails with Kind Permission unless the user owns a version, or can list it at its last instant.
func (p *historyPage) checkVisible(ctx context.Context, v *client.Version) error {
	owns := v.Attr != nil && v.Attr.UID == p.User.UID
	isListed := v.To == 0 && !p.InPast
	if owns || isListed {
		return nil
	}
	return p.past.CheckList(ctx, p.User, past.Place{At: cmp.Or(v.To, math.MaxInt64) - 1, Dir: p.Dir})
}

// showActor names the key of an item's actor, and hides the program and job of another user.
func (p *historyPage) showActor(ctx context.Context, item *history.Item) (err error) {
	a := item.Actor
	if a == nil {
		return nil
	}
	if !a.HasUID || a.UID != p.User.UID {
		item.ActorTag = maphash.Comparable(tagSeed, *a)
		a.Program, a.Job = "", ""
	}
	if p.keys == nil && a.Key != 0 {
		p.keys, err = keys.Names(ctx, p.client)
	}
	item.KeyName = p.keys[a.Key]
	return err
}
