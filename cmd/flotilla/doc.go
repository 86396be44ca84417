// Command flotilla runs stores, schedulers and single-process clusters, and is the command-line
// client for users and administrators.
//
// Each subcommand has its own file. Data goes to standard output and everything else to standard
// error; exit.go defines the exit codes. Only this package reads flags (roles.go) and creates
// loggers (logging.go).
package main
