// Package ycsb runs the unmodified command of go-ycsb v1.0.3 against a running cluster: the
// workloads A to F from its module, with raw keys or with transactions.
//
// go-ycsb compares every field that it reads with what it must be, but accepts a missing
// row. So the tests also read the whole table themselves after each run.
//
// It is a separate module because the command brings the clients of twenty databases. The
// environment names the cluster; the runner in tests/compat starts it.
package ycsb
