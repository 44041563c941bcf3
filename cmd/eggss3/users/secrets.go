package users

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/fileattr"
)

// markRetry is the pause after a failure to mark the accounts.
const markRetry = time.Minute

// secretMark is the value of fileattr.Secret.
var secretMark = []byte("1")

// MarkSecrets closes to reader keys the accounts that lack fileattr.Secret: those of releases up to 0.9, and those that
// were copied without their attributes. It retries until that has succeeded, the key may not do it, or ctx ends.
func (s *Store) MarkSecrets(ctx context.Context, log *slog.Logger) {
	for {
		err := errkind.IgnoreNotExist(s.markAll(ctx))
		if err == nil || ctx.Err() != nil {
			return
		}
		log.Warn("reader keys can still read the secrets of some accounts", "err", err)
		if errors.Is(err, eggs.Permission) {
			return
		}
		if !backoff.Sleep(ctx, markRetry) {
			return
		}
	}
}

// markAll marks the current files, and then the replaced and removed ones, which snapshots show too. In that order it
// misses no file that is removed meanwhile.
func (s *Store) markAll(ctx context.Context) error {
	dir, err := s.c.Walk(ctx, s.folder())
	if err != nil {
		return err
	}
	for e, err := range client.Entries(ctx, s.c, dir.ID) {
		if err == nil {
			err = s.mark(ctx, e.Target)
		}
		if err != nil {
			return err
		}
	}
	return s.c.Past(ctx, dir.ID, func(versions []client.Version) error {
		for _, v := range versions {
			if err := s.mark(ctx, v.Target); err != nil {
				return err
			}
		}
		return nil
	})
}

// mark marks a file, unless it is marked or has been collected.
func (s *Store) mark(ctx context.Context, id eggs.InodeID) error {
	if id.Kind() != eggs.KindFile {
		return nil
	}
	a, err := s.c.Stat(ctx, id)
	if _, marked := a.Xattrs[fileattr.Secret]; err == nil && !marked {
		err = s.c.SetXattr(ctx, id, fileattr.Secret, secretMark, false, false)
	}
	return errkind.IgnoreNotExist(err)
}
