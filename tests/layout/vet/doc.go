// Command vet runs the project's own analyzers under `go vet`. Both make lint and the
// tests of package layout pass it as -vettool.
package main
