// Package shell implements flotilla kv shell. It adds begin, commit and rollback to the language of
// package script.
//
// A session (session.go) runs one line at a time, and holds the open transaction. Its lines come from
// a pipe (pipe.go), where the first error ends the shell, or from a terminal (terminal.go), where it
// does not. There a transaction that has failed stays open and rejects all commands, so that the lines
// that were meant for it cannot run outside it.
//
// Outside a transaction, a line with flags or with one of the other verbs of flotilla kv runs as that
// command (kv.go).
package shell
