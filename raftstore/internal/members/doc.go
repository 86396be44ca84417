// Package members converts the descriptor of a region to the configuration of its Raft group.
//
// A descriptor shows a joint configuration in the roles of its peers, so a store keeps no other
// record of the members. The package does not validate descriptors.
package members
