// Package lease calculates for how long a leader may answer reads without asking a quorum.
//
// The peer reports the rounds that it sends and that a quorum confirms, and publishes the
// resulting deadline. The package reads no clock, and does not check the deadline: readers do.
package lease
