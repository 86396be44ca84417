// Package command holds what the commands of flotilla share.
//
// [Run] executes a command line, and turns its error into a message and an exit code (exit.go). A
// command prints through a [Console]: results go to standard output, and everything else goes to
// standard error. [Format] is the flag that selects text or JSON.
//
// [Cluster] holds the flags that select a cluster. Its methods connect to the cluster, and call a
// function with a context that ends at the timeout or at a signal.
//
// Keys and values have the same notation in arguments and in output, so that a user can paste one
// into the other. [ParseBytes] reads that notation, and [Printable] writes it.
package command
