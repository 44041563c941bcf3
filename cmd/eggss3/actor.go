package main

import (
	"github.com/gofiber/fiber/v3"

	"eggsfs/cmd/eggss3/gateway"
	"eggsfs/internal/model/actor"
)

// nameActor is a middleware that gives the context of a request its actor. versitygw finds the account only later.
func nameActor(ctx fiber.Ctx) error {
	request := ctx.RequestCtx()
	ctx.Locals(actor.ContextKey{}, func() actor.Actor { return gateway.ActorOf(request) })
	return ctx.Next()
}
