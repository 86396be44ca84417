// Package etcdupgrade decides when a keyspace of etcd's API may get the format that gateways of
// 0.4.0 reject.
//
// Feature levels do not cover gateways, because a gateway needs no registration. So the decision
// rests on their reports to the scheduler, which lack a gateway that is down. That risks no data:
// an old gateway cannot read an upgraded journal, and stops serving the keyspace.
package etcdupgrade
