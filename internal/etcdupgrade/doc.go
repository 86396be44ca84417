// Package etcdupgrade decides when an etcd keyspace may get a format that gateways of
// earlier releases reject.
//
// Feature levels do not cover gateways, because a gateway needs no registration. So the decision
// rests on their reports to the scheduler, which lack a gateway that is down. That risks no data:
// an old gateway cannot read an upgraded journal, and stops serving the keyspace.
//
// Stores and schedulers read some of the rows too, so the newest format also needs a feature level.
package etcdupgrade
