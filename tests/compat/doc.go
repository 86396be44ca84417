// Package compat runs real clients of several releases against the built binary.
//
// Each subdirectory is a separate Go module, because most clients need other releases of
// gRPC and kvproto than the product. For each module, this package starts a three-store
// cluster in a temporary directory, passes its addresses in the environment, and runs the
// module's tests.
//
//	cgv201, cgv204, cgv207  client-go of July 2022, v2.0.4 and v2.0.7
//	cgv208                  client-go of August 2026, with package testcluster
//	cgv208/juicefs          the requests of JuiceFS, from 64 writers
//	cgv208/bank             a program for the campaign in tests/year
//	surrealdb               the requests of SurrealDB, client-rust and client-java
//	ycsb                    the command of go-ycsb, workloads A to F
//	pd20260609, pd20260805  the scheduler's gRPC and HTTP clients, every method
//	plaingrpc               the .proto files alone
//
// The releases of a client share rawsuite, txnsuite or pdsuite. A cluster holds raw keys or
// transactions, so the suites get separate clusters. One of them has processes that the
// runner kills and restarts at the suite's request.
//
// In TestKeyspaces, applications of cgv207 and cgv208 share a cluster that has TLS and rights.
//
// TestPDCtl runs PD's command-line tool. That is no module here: the test runs only if the
// variable PD_CTL names a pd-ctl.
//
// The flag -short leaves out cgv201, ycsb and the surface of pd20260609, and makes the
// large scans, the large transactions and the load of JuiceFS smaller. It runs the transactions
// of each client-go either in two phases or in one round, not both, and does not repeat them in a
// keyspace.
//
// The clients run only when FLOTILLA_BIN names the binary (`make compat` does that): they
// are downloaded from the module proxy, which ordinary tests should not need.
package compat
