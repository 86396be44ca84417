// Package members converts the descriptor of a region to the configuration of its Raft group.
package members
