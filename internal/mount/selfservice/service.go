// Package selfservice answers the attributes of package mountctl, for users who have no key. It relies on the kernel
// for the permissions of the directory itself. It never restores or removes anything: users do that with their own
// system calls.
package selfservice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/client/past"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/mount/mountctl"
)

const (
	// subdirsPerPage names of the greatest length fit an attribute.
	subdirsPerPage = 180
	// SlowCall is how long a call takes before it counts as waiting. A leader change takes less.
	SlowCall = 2 * time.Second
)

// ErrNoAnswer means that a directory does not have an attribute that others have.
var ErrNoAnswer = errors.New("the directory is of a past time, a snapshot or an export")

// Service answers for one mount. It is safe for concurrent use.
type Service struct {
	client *client.Client
	past   *past.Checker

	entryPages int // see maxEntryPages
}

// New returns the service of a client.
func New(c *client.Client, checker *past.Checker) *Service {
	return &Service{c, checker, maxEntryPages}
}

// Question says who asks about which directory.
type Question struct {
	User   acl.Credentials
	Dir    eggs.InodeID
	InPast bool // the directory was reached through .snapshot/TIME
}

// Get returns the value of a directory's attribute. Kind Unsupported for an unknown one.
func (s *Service) Get(ctx context.Context, q Question, attribute string) (any, error) {
	name, cursor, _ := strings.Cut(strings.TrimPrefix(attribute, mountctl.Prefix), ".")
	name = mountctl.Prefix + name
	switch {
	case name == mountctl.HistoryAttr, name == mountctl.VersionsAttr:
		return s.history(ctx, q, cursor, name == mountctl.VersionsAttr)
	case attribute == mountctl.BudgetsAttr:
		return s.client.Budgets(ctx, q.Dir)
	case q.InPast:
		return nil, ErrNoAnswer
	case name == mountctl.SubdirsAttr:
		return s.subdirs(ctx, q.Dir, cursor)
	case attribute == mountctl.UsageAttr:
		a, err := s.client.FreshStat(ctx, q.Dir)
		return mountctl.UsageOf(&a), err
	case attribute == mountctl.PolicyAttr:
		return s.policy(ctx, q.Dir)
	}
	return nil, eggs.Unsupported
}

// number parses a part of a cursor. That of the first page is empty.
func number(text string) (uint64, error) {
	n, err := strconv.ParseUint("0"+text, 10, 64)
	if err != nil {
		return 0, eggs.E("fuse.getxattr", eggs.Invalid, fmt.Sprintf("%q is not a cursor", text))
	}
	return n, nil
}

func (s *Service) subdirs(ctx context.Context, dir eggs.InodeID, cursor string) (p mountctl.Page[[]byte], err error) {
	after, err := number(cursor)
	if err != nil {
		return p, err
	}
	names, next, end, err := s.client.SubdirectoriesAfter(ctx, dir, after, subdirsPerPage)
	for _, name := range names {
		p.Items = append(p.Items, []byte(name))
	}
	if !end {
		p.Next = fmt.Sprint(next)
	}
	return p, err
}

func (s *Service) policy(ctx context.Context, dir eggs.InodeID) (p mountctl.Policy, err error) {
	if p.Tags, err = s.client.FreshPolicies(ctx, dir); err != nil {
		return p, err
	}
	if p.Quotas, err = s.client.Quotas(ctx, dir); err != nil {
		return p, err
	}
	p.Disks = health.DiskSpaceOf(s.client.Routes())
	p.Space, err = s.client.StatFSIn(ctx, dir)
	return p, err
}

// SetFiles sets the tag files of a directory for a user. Kinds: Invalid, Permission.
func (s *Service) SetFiles(ctx context.Context, uid uint32, dir eggs.InodeID, value string) error {
	const op = "fuse.setxattr"
	if !slices.Contains(mountctl.FilesValues, value) { // a number would be a quota
		return eggs.E(op, eggs.Invalid, fmt.Sprintf("%q is none of %v", value, mountctl.FilesValues))
	}
	a, err := s.client.FreshStat(ctx, dir)
	switch {
	case err != nil:
		return err
	case uid != 0 && uid != a.UID:
		return eggs.E(op, eggs.Permission, "only the directory's owner can set its tag files")
	case dir == eggs.Root || a.IsVolume():
		return eggs.E(op, eggs.Permission, "the policies of the root of a cluster or volume are set with a key")
	}
	tags, clear, _, err := policytags.Parse([]string{"files=" + value})
	if err != nil {
		return err
	}
	return s.client.SetPolicy(ctx, dir, tags, clear)
}

// Outage returns the kind of error for which calls wait, or "". If none does, it asks for a directory, and waits up to
// SlowCall.
func (s *Service) Outage(ctx context.Context, dir eggs.InodeID) string {
	if s.client.Stalled() {
		return s.client.StallKind().String()
	}
	ctx, cancel := context.WithTimeout(ctx, SlowCall)
	defer cancel()
	if _, err := s.client.FreshStat(ctx, dir); err != nil && eggs.KindOf(err) != eggs.NotExist {
		return eggs.KindOf(err).String()
	}
	return ""
}
