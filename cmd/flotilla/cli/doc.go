// Package cli is the flotilla command. Start with [Main].
//
// It holds the tree of commands (root.go) and the version of the binary. The commands themselves
// are in the packages under cmd/flotilla/internal:
//   - serve runs stores, schedulers, and the clusters of demo and dev.
//   - data reads and writes keys, and runs transactions.
//   - admin shows and changes a running cluster.
//   - offline works on files: data directories and certificates.
//   - bench measures a cluster.
//   - access, backups, doctor, keyspaces, plans, ready and webconsole have one topic each.
//
// These packages do not import each other. What they share is in package command, including the
// exit codes. The scripts in testdata/script test them together, as a user types the commands.
package cli
