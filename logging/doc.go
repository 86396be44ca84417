// Package logging configures the log of a process and writes it to a file.
//
// A File is rotated by this process when it has grown (TiKV's keys in log.file), or by another
// one that moves the file and then has it reopened. Errors of the file or its disk never stop
// the process: a line that cannot be written is lost.
package logging
