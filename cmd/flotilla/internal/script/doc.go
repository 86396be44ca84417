// Package script is the language of txn run and kv shell.
//
// [Lines] decodes the input, [Split] divides a line into words, and [Statement.Parse] makes a command
// of them. [Run] runs commands on [Keys], which are raw or those of a transaction. [Word] quotes the
// output so that it is valid as input. [Printer] also prints the rows of flotilla kv.
package script
