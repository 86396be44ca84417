package node

import (
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/expiry"
	"github.com/flotillakv/flotilla/kv/server"
)

// followDeadlines returns the engine for raftstore, whose writes keep n.deadlines up to date.
func (n *Node) followDeadlines(e engine.Engine) engine.Engine {
	n.deadlines = expiry.NewIndex(expiry.IndexBytes)
	return n.deadlines.Follow(e)
}

// newExpirer returns the task that deletes transactional keys at their deadlines.
func (n *Node) newExpirer(resolve server.ResolveFunc) *expiry.Expirer {
	return expiry.New(expiry.Options{
		Index: n.deadlines, Engine: n.engine, Replicas: n.store, KV: n.txn, Timestamp: n.timestamp, Resolve: resolve,
		// Until the catalog arrives, any keyspace may be disabled.
		Kept: func(user []byte) bool { return n.catalog.Index() == nil || txnDeadlines{n}.Kept(user) },
		Env:  n.clusterClock(), Go: n.tasks.Go, Logger: n.log, Metrics: n.registry,
	})
}

// txnDeadlines implements txn.Deadlines.
type txnDeadlines struct{ node *Node }

func (d txnDeadlines) Overdue(key []byte, deadline uint64) { d.node.deadlines.Note(key, deadline) }

func (d txnDeadlines) Now() uint64 { return d.node.expirer.Now() }

func (d txnDeadlines) Kept(user []byte) bool {
	catalog := d.node.catalog.Index()
	if catalog == nil {
		return false
	}
	k := catalog.OfKey(user).Keyspace
	return catalog.Standby.Role != keyspace.Serving || k != nil && k.State != keyspace.Enabled
}
