// Package upgrade runs the released binary and this one in the same cluster.
//
// The released binary is built from the repository's history. One or three schedulers and three
// stores serve a steady load while they are upgraded one at a time. No acknowledged write
// may be lost, no timestamp may go back, and clients that retry must see no error. Among
// three schedulers, each release leads the other. Some values expire meanwhile. Until
// the last process is upgraded, no directory changes its format and a store can go back.
// Then the expired values leave the disks, and the cluster rejects the released binary, as
// a store and as a scheduler. So does a transactional cluster. A raw cluster without expired
// values can still go back.
//
// That is the first release. A transactional cluster of the second is upgraded while it deletes
// and collects, on both engines. Its stores compact, and then all processes go back.
//
// It runs only when FLOTILLA_BIN names the binary (`make upgrade` does that).
package upgrade
