// Package failover shows how to test code against a real cluster that loses a store.
//
// It has only a test, which you can run with `go test` and copy into your own project.
package failover
