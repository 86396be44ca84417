// Package core serves the calls of gateway.proto with kv/client. It knows no transport: the
// packages httpapi and grpcapi decode the requests, and the package gateway runs them on one port.
//
// A transport asks [Service.Begin] for a [Call] before it reads a request's body, and ends the call
// when it has written the response. The memory of both is therefore limited.
//
// The service stores nothing. ETags are digests of values, and a page token holds all that a scan
// needs to continue, so any gateway of a cluster can serve any request.
//
// Every error means that the call had no effect, unless its code is outcome_unknown.
package core
