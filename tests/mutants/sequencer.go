package mutants

// Sequencer are bugs in the protocol between gateways and stores, which the exploration must find
// without the help of a test that was written for them.
var Sequencer = []Mutant{
	{"sequencer-without-lease", "a deposed sequencer confirms the state of a read", "kv/internal/sequencing/replica.go",
		"a.replica.Replicas.LeasedIn(a.ref, a.Term()) && ", ""},
	{"sequencer-leaves-gap", "an entry commits although the one before it was rejected", "kv/txn/appender.go",
		"change.Term, change.Link = a.term, a.last", "change.Term = a.term"},
	{"sequencer-below-reads", "an entry commits into a snapshot that a backup has read", "kv/txn/prewrite.go",
		"commit := c.flight.commit\n", "commit := c.flight.commit\n\tif c.appends {\n\t\tcommit = least\n\t}\n"},
	{"sequencer-runs-ahead", "a snapshot misses an entry that was acknowledged before it", "etcd/etcdstore/entry_times.go",
		"return startBetween(last, known), nil", "return max(last, known+1000*base.Millisecond), nil"},
	{"sequencer-misses-writer", "a sequencer confirms its state after another writer's entry", "kv/txn/command.go",
		"if !c.appends {", "if false {"},
	{"sequencer-answers-blindly", "a gateway takes any answer for the confirmation of its state", "etcd/etcdstore/questions.go",
		"sub.store.stateEndingWith(m.Index, m.Start)", "sub.store.current.Load()"},
	{"sequencer-gets-write-again", "a write is sent again after its link has broken", "etcd/etcdstore/link_outgoing.go",
		"Outcome: sequencerpb.Outcome_UNKNOWN", "Outcome: sequencerpb.Outcome_DECLINED"},
	{"sequencer-forgets-renewals", "a new sequencer ends a lease that its predecessor has renewed", "etcd/etcdstore/deadlines.go",
		"earliest, since: now,", "earliest, since: now.Add(-time.Hour),"},
}
