package gateway

import (
	"context"
	"strings"

	"github.com/versity/versitygw/auth"

	"eggsfs/client"
	"eggsfs/internal/client/flow"
	"eggsfs/internal/model/actor"
)

// accountKey is versitygw's key for the account in a request's context.
const accountKey = "account"

// accountOf returns the account that made a request. That of a request without a signature is empty.
func accountOf(ctx context.Context) auth.Account {
	a, _ := ctx.Value(accountKey).(auth.Account)
	return a
}

// owned returns the options for a file or directory that belongs to the account of a request.
func owned(ctx context.Context, mode uint32) client.CreateOptions {
	a := accountOf(ctx)
	return client.CreateOptions{Mode: mode, UID: uint32(a.UserID), GID: uint32(a.GroupID), Umask: umask}
}

// asFlowUser returns a context whose transfers take turns with those of other access keys. All requests without a
// signature are one user.
func asFlowUser(ctx context.Context) context.Context {
	return flow.WithUser(ctx, strings.Clone(accountOf(ctx).Access))
}

// ActorOf returns the actor of a request, whose job is the account's access key.
func ActorOf(ctx context.Context) actor.Actor {
	account := accountOf(ctx)
	if account.Access == "" {
		return actor.Actor{Program: "eggss3", Job: "s3"}
	}
	return actor.Actor{UID: uint32(account.UserID), HasUID: true, Program: "eggss3", Job: "s3/" + account.Access}
}
