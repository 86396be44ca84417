// Package data implements the commands that read and write keys: kv and txn.
//
// Each subcommand has its own file. On a transactional cluster, every write goes through
// package transaction. Package script has the language of txn run, and package shell has kv shell.
//
// kv import reads a file (import_file.go) or etcd (import_etcd.go) in rounds (import_rounds.go), and
// records a checkpoint after each (import_job.go). Package tabular knows the formats of files.
//
// kv watch parses its times in watch_times.go, and prints its events in watch_output.go.
package data
