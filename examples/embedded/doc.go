// Command embedded runs a cluster of three stores inside its own process, and counts its runs.
//
// The cluster keeps its data in the directory that -data-dir names, so each run finds the count
// of the one before.
package main
