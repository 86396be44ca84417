// Package lab9 grades the store around Raft.
//
// Package machine is the interface between a solution and its surroundings. The steps of parts 9a
// to 9d are scripts for package sim, which checks a store's rules at every call that the store makes.
// Part 9e runs the store as a real process, inside package host.
package lab9
