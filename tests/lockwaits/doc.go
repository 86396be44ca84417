// Package lockwaits tests waits for locks and the detection of deadlocks on three real stores.
//
// `make bench-locks` measures them with processes: a key that 1,000 clients add to, the time until a
// deadlock is reported, and how closely time-outs are kept.
package lockwaits
