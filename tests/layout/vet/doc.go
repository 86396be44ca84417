// Command vet runs the project's own analyzers under `go vet`. TestDeterministicCore in package
// layout passes it as -vettool.
package main
