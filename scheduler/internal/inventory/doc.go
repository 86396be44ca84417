// Package inventory knows the servers of a cluster: where each serves its metrics, and the part of
// its configuration that should be the same on all hosts.
//
// Schedulers and gateways are recorded in the database, because both matter while they are down:
// the file of a scheduler may ask for a long history, and a missing gateway is a finding that must
// outlast a change of the leader. Stores are recorded by package cluster, and report their
// configuration with each heartbeat.
//
// Nobody registers or removes a gateway. It is recorded with its first report, and forgotten when its
// host leaves, when a new gateway takes its place, after a day of silence, or on request.
package inventory
