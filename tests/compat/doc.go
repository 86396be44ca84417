// Package compat runs real clients of several releases against the built binary.
//
// Each subdirectory is a separate Go module, because the clients and the product need
// different releases of gRPC and kvproto. For each module, this package starts a
// three-store cluster (`flotilla dev`) in a temporary directory, passes its addresses in
// the environment, and runs the module's tests. Several modules share rawsuite and
// pdsuite.
//
// A cluster holds raw keys or transactions, so the transactional suite (cgv207/txnsuite)
// gets separate clusters. One of them has three processes on disk, which the runner kills
// and restarts at the suite's request.
//
// It runs only when FLOTILLA_BIN names the binary (`make compat` does that): the
// clients are downloaded from the module proxy, which ordinary tests should not need.
package compat
