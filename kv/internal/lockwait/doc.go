// Package lockwait holds the requests that wait for the locks of other transactions.
//
// Each key that requests wait for has a queue, ordered by start timestamp. A request joins it while
// it holds the key's latch, and every write of a lock is announced to the Table before its latch is
// released. So a queue always knows the holder of its key, and no wake-up is lost.
//
// When the key becomes free, the first waiter gets the turn and makes another attempt. Other
// requests queue meanwhile, although the key has no lock. If the attempt does not take the key, the
// next waiter gets the turn.
//
// Tasks run only while a request waits. One for each region ends its waiters when the store can no
// longer serve it (watch.go). One for the store reports the waits that may be part of a deadlock
// (report.go).
package lockwait
