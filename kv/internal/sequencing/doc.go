// Package sequencing runs the sequencers of etcd keyspaces in a store, and serves their links.
//
// Package etcdstore has the sequencers themselves, and knows only rows and transactions. This package
// gives each the store's replica of its journal's end (replica.go), and a client for all other rows.
// That client has the store's own certificate.
//
// Entries do not pass the gate. Instead a replica checks the catalog itself, for every entry and every
// read: the cluster must serve, and the keyspace must be enabled. Gateways check the permissions of
// their clients, and keep puts out of a full keyspace.
package sequencing
