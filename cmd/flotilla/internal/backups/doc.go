// Package backups implements the commands backup, restore and undo, on packages backup and undo.
//
// Each subcommand has its own file. job.go has the flags and the progress that the long ones share,
// source.go has the flags of create and follow, and keys.go reads and creates the files of
// encryption keys.
package backups
