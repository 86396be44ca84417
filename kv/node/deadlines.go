package node

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/expiry"
	"github.com/flotillakv/flotilla/kv/server"
)

// followDeadlines returns the engine for raftstore, whose writes keep n.deadlines up to date.
func (n *Node) followDeadlines(e engine.Engine) engine.Engine {
	n.deadlines = expiry.NewIndex(expiry.IndexBytes)
	return n.deadlines.Follow(e, n.has(feature.Deadlines))
}

// newExpirer returns the task that deletes transactional keys at their deadlines.
func (n *Node) newExpirer(resolve server.ResolveFunc) *expiry.Expirer {
	return expiry.New(expiry.Options{
		Index: n.deadlines, Engine: n.engine, Replicas: n.store, KV: n.txn, Timestamp: n.timestamp, Resolve: resolve,
		Kept: func(user []byte) bool {
			catalog := n.catalog.Index()
			// Until the catalog arrives, any keyspace may be disabled.
			if catalog == nil || catalog.Standby.Role != keyspace.Serving {
				return true
			}
			k := catalog.OfKey(user).Keyspace
			return k != nil && k.State != keyspace.Enabled
		},
		Env: n.clusterClock(), Go: n.tasks.Go, Logger: n.log, Metrics: n.registry,
	})
}

// txnDeadlines implements txn.Deadlines.
type txnDeadlines struct{ node *Node }

func (d txnDeadlines) Allowed(ctx context.Context) (bool, error) {
	return d.node.level.Require(ctx, feature.Deadlines)
}

func (d txnDeadlines) Overdue(key []byte, deadline uint64) { d.node.deadlines.Note(key, deadline) }
