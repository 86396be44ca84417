// Package deadlines adds keys that expire to a simulated cluster with transactions.
//
// Each store runs the product's index and expirer (store.go). The product's clients write keys with
// deadlines, and change them again just when they fall due (workload.go). Wall clocks agree within
// maxSkew, except that one at a time jumps in either direction (clocks.go). No read tells an index of
// an overdue key, so a key that the index has lost remains.
//
// The judge (judge.go) knows the true time, what each client has asked for, and every version from the
// first replica that applies it. It checks these rules:
//
//   - A version has the deadline that its client has asked for. A time to live counts at least from
//     the call of Commit. An increment keeps the deadline, and any other write ends it.
//   - A store deletes a key only if its newest version has a deadline, and that has truly passed.
//   - Once the cluster has recovered, a due key goes within maxDelay, even under a dead client's lock.
//   - When all deadlines have passed, a scan returns exactly the keys without one.
//
// Package ledger judges the stores' deletions like any other transactions.
package deadlines
