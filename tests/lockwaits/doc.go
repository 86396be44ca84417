// Package lockwaits tests waits for locks and the detection of deadlocks on three real stores.
//
// `make bench NAME=locks` measures them with processes: a key that 1,000 clients add to, the time
// until a deadlock is reported, how closely time-outs are kept, and how soon a lock of
// kv/client/lock reaches a waiter.
package lockwaits
