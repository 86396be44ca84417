package etcdrow

// SnapshotHoldPrefix begins the name of the service safe point with which a gateway keeps the rows of
// a snapshot while it reads them.
const SnapshotHoldPrefix = "etcd-snapshot-"
