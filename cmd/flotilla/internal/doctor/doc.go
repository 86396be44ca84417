// Package doctor has the command `flotilla doctor`, which checks a machine before a server's first
// start.
//
// The server's configuration gives its needs (needs.go). Each check has two parts: one observes
// the machine, and a pure function, whose name begins with judge, decides what that means and what
// to change.
//
// Every observation has a time limit. The package creates no directory, takes no lock, and connects
// only to addresses that the user has named.
package doctor
