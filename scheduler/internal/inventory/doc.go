// Package inventory knows the servers of a cluster: where each serves its metrics, and the part of
// its configuration that should be the same on all hosts.
//
// Schedulers and gateways are recorded in the database, because both matter while they are down:
// the file of a scheduler may ask for a long history, and a gateway that Prometheus no longer
// scrapes raises no alert. Stores are recorded by package cluster, and report their configuration
// with each heartbeat.
package inventory
