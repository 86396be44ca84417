// Package percolator applies one step of the commit protocol to one key. It is pure: its
// functions take a reader and a request, and produce rows to write or a typed error.
package percolator
