// Package authz authorizes requests: it checks each one against the role of the key that the peer connected with.
//
// The tables in rules.go name the least privileged role that may use each RPC method, request field and block
// operation. Methods and known fields without an entry require the operator role. GuardOf enforces the tables on RPC
// connections and BlockConn on block connections, both on the encoded request, before a handler runs. A key that is
// confined to a volume must also pass the allowlist in confined.go.
//
// The package does not authenticate peers (package auth does), track revoked keys (package node does), or check the
// modes and owners of files.
package authz
