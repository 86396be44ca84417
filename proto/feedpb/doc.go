// Package feedpb holds the messages and the gRPC stubs of the stores' change feed.
//
// Programs in other languages generate their code from feed.proto, which imports no other file.
// Programs in Go call Watch of package kv/client. After a change of the file, `make proto` generates
// this package again.
package feedpb

// The full names of the service and of its method.
const (
	Service = "flotilla.feed.Feed"
	Watch   = "/" + Service + "/Watch"
)
