// Package gcservice serves the calls of garbage collection that PD's clients make.
//
// Clients see and move only the cluster's safe point, also those of a keyspace with a shorter
// history, whose older reads the stores reject. Once applications share the
// cluster, a client moves it no further than a round would. A later target is no error, because the
// client's collection would fail. Clients end only the locks that they see, which is safe: stores
// delete only as far as the scheduler has ended all locks (package safepoint).
//
// A hold belongs to the user who set it last. While rights are on, no other user may change it.
package gcservice
