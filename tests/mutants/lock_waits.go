package mutants

// LockWaits are the mutants of the waits for locks, and of the detection of deadlocks.
var LockWaits = []Mutant{
	{"wait-loses-its-place", "a queue is ordered by arrival, so a client that asks again loses its place", "kv/internal/lockwait/queue.go",
		"cmp.Compare(a.request.Start, b.request.Start), cmp", "0, cmp"},
	{"wait-overtaken", "a new request takes a free key before its waiters", "kv/internal/lockwait/waiter.go",
		"if !invited {", "if !invited && false {"},
	{"wait-turn-is-lost", "a waiter that does not take the key wakes nobody", "kv/internal/lockwait/waiter.go",
		"\tq.advance()\n", ""},
	{"wait-no-wake-up", "the queues do not hear of writes", "kv/txn/wait.go",
		"s.waits.Applied(locks)", "s.waits.Applied(locks[:0])"},
	{"wait-fills-its-stream", "a waiter counts toward the limit of its stream", "kv/server/lock_waits.go",
		"st.parked += n", "st.parked += 0 * n"},
	{"wait-outlives-split", "a waiter stays in a region that has changed", "kv/internal/lockwait/watch.go",
		"return w.watch == watched", "return false"},
	{"wait-hides-dead-holder", "a request that does not wait is told that the holder is new", "kv/internal/lockwait/waiter.go",
		"w.request.Timeout > 0 && !q.changed.IsZero()", "!q.changed.IsZero()"},
	{"deadlock-stale-edge", "a confirmation counts for a later cycle", "internal/waitgraph/graph.go",
		"e.cycle, e.confirmed = nil, nil", "e.cycle = nil"},
	{"deadlock-for-all", "every store of a ring is told to end its last wait", "internal/waitgraph/graph.go",
		"victim := c.edges[len(c.edges)-1]\n", "victim := c.edges[len(c.edges)-1]\n\tfor _, e := range c.edges {\n\t\tif e.store == store {\n\t\t\tvictim = e\n\t\t}\n\t}\n"},
	{"deadlock-never-expires", "the edges of a silent store stay", "internal/waitgraph/graph.go",
		"now.Sub(s.reported) > Expiry", "false"},
	{"deadlock-wrong-hash", "the error has the hash of the key that the request wants", "kv/internal/txnwire/waits.go",
		"DeadlockKeyHash: blocked.KeyHash", "DeadlockKeyHash: own.KeyHash"},
	{"deadlock-detector-stays", "a store keeps reporting to the former detector", "kv/internal/detector/client.go",
		"\t\t\tc.disconnect()\n", ""},
}
