package users

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"eggsfs/eggs"
)

const (
	// loginTime is how long a user's ids are reused. With lookupLimit, a change takes effect within a minute.
	loginTime = 20 * time.Second
	// lookupLimit bounds a lookup. S3 clients wait for a minute.
	lookupLimit = 10 * time.Second
	// failureTime is how long a failed lookup is not repeated, so that retries don't start a process each.
	failureTime = time.Second
)

// IDs are what a user gets at a login.
type IDs struct {
	UID, GID uint32
	Groups   []uint32
}

// login is the last lookup of a user.
type login struct {
	mu    sync.Mutex
	until time.Time
	ids   IDs
	err   error
}

// IDsOf returns the ids of an account that has a Login. Kinds: Permission if this machine does not know the user, or by
// another uid; Unavailable if the lookup fails.
func (s *Store) IDsOf(u *User) (IDs, error) {
	if u.Groups != nil {
		return IDs{u.UID, u.GID, u.Groups}, nil
	}
	v, ok := s.logins.Load(u.Login)
	if !ok {
		v, _ = s.logins.LoadOrStore(u.Login, &login{})
	}
	l := v.(*login)
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().After(l.until) {
		l.ids, l.err = LookUp(u.Login)
		if l.until = time.Now().Add(loginTime); errors.Is(l.err, eggs.Unavailable) {
			l.until = time.Now().Add(failureTime)
		}
	}
	if l.err == nil && l.ids.UID != u.UID {
		return IDs{}, eggs.E("users", eggs.Permission, fmt.Sprintf("the user %s has the uid %d on this machine, and "+
			"the account %s was added for %d", u.Login, l.ids.UID, u.Access, u.UID))
	}
	return l.ids, l.err
}

// LookUp asks this machine for the ids of a user. Kinds: Permission if there is no such user; Unavailable.
func LookUp(name string) (IDs, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
	defer cancel()
	uid, err := runID(ctx, "-u", name)
	if err != nil {
		return IDs{}, err
	}
	groups, err := runID(ctx, "-G", name)
	if err != nil {
		return IDs{}, err
	}
	return IDs{uid[0], groups[0], groups}, nil
}

// runID returns at least one number. It runs id(1), since a static program can't ask LDAP or sssd.
func runID(ctx context.Context, flag, name string) (all []uint32, _ error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "id", flag, "--", name)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = append(os.Environ(), "LC_ALL=C"), &stderr, time.Second
	out, err := cmd.Output()
	message := strings.TrimSpace(stderr.String())
	// After a failure of the name service, coreutils adds the cause. BusyBox has the second form.
	if err != nil && (strings.HasSuffix(message, "no such user") || strings.HasPrefix(message, "id: unknown user")) {
		return nil, eggs.E("users", eggs.Permission, "this machine does not know the user "+name)
	}
	for field := range strings.FieldsSeq(string(out)) {
		n, invalid := strconv.ParseUint(field, 10, 32)
		all, err = append(all, uint32(n)), errors.Join(err, invalid)
	}
	if err != nil || len(all) == 0 {
		return nil, eggs.E("users", eggs.Unavailable, fmt.Sprintf("look up the user %s: %v %s", name, err, message))
	}
	return all, nil
}
