// Package layout describes the project's structure as data, and checks the code against
// it: which imports are prohibited, which packages may use disks, engines and sockets, and
// which must be deterministic.
//
// Start with layers.go, the prohibitions between layers. rules.go has the other tables, and
// imports.go compares both with the output of `go list`.
//
// The package purity analyzes the deterministic packages. docs_test.go checks package comments and
// links, tables_test.go the tables of pages, manual_test.go the index of the manual, and
// file_names_test.go the files that texts name. The sizes of packages and pages are only printed.
//
// Every check is a function from data to findings, and is itself tested on planted
// violations (self_test.go). The package only reads code; it tests no behaviour.
package layout
