// Package embedded runs a whole cluster, its schedulers and stores, in the calling process.
//
// [Start] creates a cluster in a directory, or reopens the cluster that the directory holds. The
// scheduler and the stores are the same as in production: they write to disk and serve gRPC, on
// 127.0.0.1 and without TLS. [Cluster.Client] returns a Go client, and any TiKV client can connect
// to [Cluster.Endpoint]. The commands flotilla demo and flotilla dev use this package, and so
// does package testcluster, which is the better choice for tests.
//
// The directory has one subdirectory for each role: scheduler, scheduler-2, store-1, store-2 and so on.
// Signals and the Go runtime's memory limit are left to the program.
package embedded
