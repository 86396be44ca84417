// Command my-store runs the store of lab 9 as a process, or a whole cluster of such stores with
// Flotilla's scheduler. docs/labs/lab9e.md shows how to use it.
package main
