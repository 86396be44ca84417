// Package bench implements the command that measures the throughput and latency of a cluster.
//
// A run (run.go) starts a number of workers, and each of them repeats the operation of a workload:
// raw keys (raw.go) or transactions (txn.go). With --rate, pace.go decides when an operation is due.
package bench
