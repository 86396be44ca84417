package mutants

// Sequencer are bugs in the protocol between gateways, which the exploration must find without the
// help of a test that was written for them.
var Sequencer = []Mutant{
	{"sequencer-commits-blindly", "a deposed sequencer overwrites the entry of its successor", "etcd/etcdstore/writer.go",
		"w.unused, e.encoded = nil, e.encode()",
		"if fresh, err := w.kv.BeginWith(ctx, snapshotIsolation); err == nil && w.sequences(st) {\n\t\ttx = fresh\n\t}\n\tw.unused, e.encoded = nil, e.encode()"},
	{"sequencer-reads-alone", "a deposed sequencer serves reads from its own state", "etcd/etcdstore/queue.go",
		"func (s *Store) joinRound() *barrier {",
		"func (s *Store) joinRound() *barrier {\n\tif st := s.current.Load(); s.sequences(st) {\n\t\tb := &barrier{done: make(chan struct{})}\n\t\tb.release(st, nil)\n\t\treturn b\n\t}"},
	{"sequencer-gets-write-again", "a write is sent again after its link has broken", "etcd/etcdstore/link_outgoing.go",
		"Outcome: sequencerpb.Outcome_UNKNOWN", "Outcome: sequencerpb.Outcome_DECLINED"},
	{"sequencer-forgets-renewals", "a new sequencer ends a lease that its predecessor has renewed", "etcd/etcdstore/deadlines.go",
		"earliest, since: now,", "earliest, since: now.Add(-time.Hour),"},
}
