// Command _course uses a cluster through an unmodified client-go, and checks the results. `make
// client-go` runs it beside the clients of lab 9e.
//
// It works in rounds until it is killed. After each round that succeeds, it prints the time at which
// that round began. At a wrong result it prints the broken rule and exits with 1.
//
// It is built with -modfile client.mod. A go.mod would keep this directory out of a packaged source,
// and so out of a student's module. The underscore keeps client-go out of the product's go.mod.
package main
