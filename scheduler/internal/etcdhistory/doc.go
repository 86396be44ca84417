// Package etcdhistory finds out which old versions an etcd keyspace still needs.
//
// It is all that the scheduler knows of the rows that etcd/etcdstore/FORMAT.md describes.
// Because it reads the rows themselves, it works with gateways of every release, and with none.
package etcdhistory
