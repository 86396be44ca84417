package mutants

const feedStream = "kv/internal/feedrpc/stream.go"

// FeedService are the mutants of the change feed's gRPC service.
var FeedService = []Mutant{
	{"feed-any-cluster", "a watch resumes on another cluster", "kv/internal/feedrpc/admit.go",
		"id != 0 && id != s.o.ClusterID", "false"},
	{"feed-admitted-once", "an open stream ignores the catalog", feedStream,
		"Admit: s.admitRegion, ", ""},
	{"feed-kind-once", "a watch stays open when the cluster gets the other kind", feedStream,
		"if err := s.checkKind(); err != nil {", "if err := s.checkKind(); false {"},
	{"feed-compressed-queue", "compressed responses wait in gRPC without being counted", feedStream,
		"encoding.Identity)", `cmp.Or(wireOf(s.rpc).RecvCompress(), encoding.Identity))`},
	{"feed-without-room", "pages are built however many are unread", "kv/internal/feedrpc/service.go",
		"return s.outbox.reclaim(scan, time.Now())", "return s.outbox.reclaim(scan, time.Now()) || true"},
}
