package controller

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/cmd/eggscsi/secrets"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/auth"
)

// provideKey makes the Secret of a volume hold a valid key for it. A key that was issued but not stored is revoked.
func (c *Controller) provideKey(ctx context.Context, id string, root eggs.InodeID) error {
	secret, err := c.Secrets.Get(ctx, id)
	if errors.Is(err, secrets.ErrForeign) {
		return status.Error(codes.AlreadyExists, err.Error())
	} else if err != nil {
		return err
	}
	listed, err := keys.List(ctx, c.client)
	if err != nil {
		return err
	}
	if k := keyIn(secret, listed); k != nil && k.Volume == root && k.Revoked == 0 && k.State != client.KeyExpired {
		return nil
	}
	foreign := func(k client.KeyInfo) bool { return k.Name == id && k.Revoked == 0 && k.Volume != root }
	if slices.ContainsFunc(listed, foreign) {
		return status.Errorf(codes.AlreadyExists, "the key %s exists, and is not confined to this volume", id)
	}
	if err := c.revokeKeys(ctx, func(k client.KeyInfo) bool { return k.Name == id && k.Volume == root }); err != nil {
		return err
	}
	if secret.Key, err = keys.IssueForVolume(ctx, c.client, root, auth.Client.String(), id); err != nil {
		return err
	}
	return c.Secrets.Put(ctx, secret)
}

// keyIn returns the entry of the cluster's list for the key in a Secret, or nil.
func keyIn(secret secrets.Secret, listed []client.KeyInfo) *client.KeyInfo {
	key, err := auth.ParseKey(secret.Key)
	if err != nil {
		return nil
	}
	id := key.Holder().Key.String()
	if i := slices.IndexFunc(listed, func(k client.KeyInfo) bool { return k.ID == id }); i >= 0 {
		return &listed[i]
	}
	return nil
}

func (c *Controller) revokeKeys(ctx context.Context, matches func(client.KeyInfo) bool) error {
	listed, err := keys.List(ctx, c.client)
	if err != nil {
		return err
	}
	for _, k := range listed {
		if k.Revoked != 0 || !matches(k) {
			continue
		}
		if err := errkind.IgnoreNotExist(keys.Revoke(ctx, c.client, k.ID)); err != nil {
			return err
		}
	}
	return nil
}

// RenewKeys keeps the Secrets of all volumes usable through a rotation of the cluster key. A mount renews only its own
// copy of a key. A key that has expired, because no controller ran during the rotation, is replaced. So is a key that
// was removed from its Secret, or that a restore has lost. A revoked key stays revoked.
func (c *Controller) RenewKeys(ctx context.Context) error {
	all, err := c.Secrets.List(ctx)
	if err != nil || len(all) == 0 {
		return err
	}
	listed, err := keys.List(ctx, c.client)
	if err != nil {
		return err
	}
	var failures []error
	var refused []string
	for _, secret := range all {
		var err error
		switch k := keyIn(secret, listed); {
		case len(secret.Key) == 0, k != nil && k.State == client.KeyExpired,
			k == nil && isNewerThanBackup(secret, listed):
			err = c.replaceKey(ctx, secret)
		case k != nil && k.Revoked == 0:
			err = c.renewKey(ctx, secret)
		default:
			refused = append(refused, secret.Name)
		}
		failures = append(failures, failure("renew the key of volume", secret.Name, err))
	}
	if len(refused) > 0 {
		c.Logger.Warn("volumes have revoked or unknown keys: empty the field key of their Secrets to replace them",
			"volumes", len(refused), "first", refused[0])
	}
	return errors.Join(failures...)
}

// isNewerThanBackup reports whether the cluster, which does not list the key of a Secret, has its predecessor instead.
// Without one, the key may be a revoked one that a full list has dropped.
func isNewerThanBackup(secret secrets.Secret, listed []client.KeyInfo) bool {
	_, err := auth.ParseKey(secret.Key)
	isPredecessor := func(k client.KeyInfo) bool { return k.Name == secret.Name && k.Revoked == 0 }
	return err == nil && slices.ContainsFunc(listed, isPredecessor)
}

func (c *Controller) renewKey(ctx context.Context, secret secrets.Secret) (err error) {
	if secret.Key, err = keys.Renew(ctx, c.client, secret.Key); secret.Key == nil {
		return err
	}
	if err := c.Secrets.Put(ctx, secret); err != nil {
		return err
	}
	c.Logger.Info("renewed the key of a volume", "volume", secret.Name)
	return nil
}

func (c *Controller) replaceKey(ctx context.Context, secret secrets.Secret) error {
	ctx, cancel := context.WithTimeout(ctx, renewInterval) // a long deletion must not delay the other keys
	defer cancel()
	ctx, unlock, err := c.lock(ctx, secret.Name, "the replacement of the volume's key")
	if err != nil {
		return err
	}
	defer unlock()
	_, root, err := c.records.loadReady(ctx, secret.Name)
	if err != nil {
		return err
	}
	// The Secret is emptied first. After an interruption it would otherwise hold a revoked key, and be left alone.
	if len(secret.Key) > 0 {
		secret.Key = []byte{}
		if err := c.Secrets.Put(ctx, secret); err != nil {
			return err
		}
	}
	if err := c.provideKey(ctx, secret.Name, root.ID); err != nil {
		return err
	}
	c.Logger.Info("replaced the key of a volume", "volume", secret.Name)
	return nil
}
