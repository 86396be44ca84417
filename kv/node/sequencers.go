package node

import (
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/internal/sequencing"
)

// newSequencing returns the service that orders the writes of etcd keyspaces.
func (n *Node) newSequencing(b backend.Backend) *sequencing.Service {
	return sequencing.New(sequencing.Options{
		ClusterID: n.ident.cluster, Catalog: servedCatalog{n}.Index, Replicas: n.store, Backend: b, Txn: n.txn,
		Scheduler: n.client, DialOptions: n.storeDialOptions(), TLS: &n.config.Security,
		RequestBytes: int(n.memory.requests), CacheBytes: int(n.memory.etcdRows()), TailBytes: int(n.memory.etcdTails()),
		Logger: n.log,
	})
}

// Sequencers returns the sequencers of etcd keyspaces, for a gateway in the same process.
func (n *Node) Sequencers() *etcdstore.Sequencers { return n.sequencing.Sequencers }
