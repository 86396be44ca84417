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
//
// # At a terminal
//
// Tab lists up to 50 choices, and waits at most two seconds for the cluster. Ctrl-C also discards
// what was typed ahead, and Ctrl-Z does not suspend the shell. If the terminal supports bracketed
// paste, an error discards the rest of the pasted text. Several shells can share the history file,
// which omits lines over 4 KiB and lines with invisible characters.
package shell
