// Package statustext prints the sentences below the tables of `flotilla status`: the last backups,
// the failures that the cluster survives, and its findings.
package statustext
