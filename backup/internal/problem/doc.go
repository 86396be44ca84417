// Package problem makes the errors of backup and restore, each with a code and with advice.
//
// The code is one of package errcode, and decides the exit status of a command. The advice may name
// flags, so it is not part of the message, and only the commands show it. The errors that callers
// match are declared in package backup.
package problem
