// Package sequencerpb has the messages between a gateway and the store that sequences a keyspace
// of etcd's API. Package etcdstore describes the protocol.
package sequencerpb
