// Package upgrade runs the released binary and this one in the same cluster.
//
// The released binary is built from the repository's history. Its scheduler and three
// stores serve a steady load while they are upgraded one at a time. No acknowledged write
// may be lost, and clients that retry must see no error. Afterwards the cluster is still
// raw, and the released binary can still open its directories. A transactional cluster
// must reject that binary, as a store and as a scheduler.
//
// It runs only when FLOTILLA_BIN names the binary (`make upgrade` does that).
package upgrade
