// Command figures measures what a newcomer meets first: how long it takes from exec
// of `flotilla demo` to the first acknowledged three-replica put, how much memory an
// idle cluster of three stores and a scheduler holds in one process, and how large
// the stripped binary is. Flags ask for one other figure instead: what many idle
// regions add (-regions), how long a full store takes to come back (-restarts), and
// what many active regions cost (-active).
//
// It prints a table with the goals and exits with 1 when one is missed, so that it can
// stand in a pipeline. Where the rows are kept is docs/figures.md.
package main
