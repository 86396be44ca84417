package mutants

// GatewayServer are the mutants of the gateway's server and its gRPC service.
var GatewayServer = []Mutant{
	{"gateway-request-uncounted", "a gRPC request is read without memory", "gateway/internal/grpcapi/request.go",
		"Grow(ctx, memoryFor(m, request))", "Grow(ctx, 0)"},
	{"gateway-response-uncounted", "a call ends while gRPC still holds its response", "gateway/internal/grpcapi/response.go",
		"taken < total; {", "taken > total; {"},
	{"gateway-one-application", "all keyspaces have one share of the limits", "gateway/internal/core/connection.go",
		"	return c.keyspace\n", "	return \"\"\n"},
	{"gateway-takes-nothing-back", "an application keeps more than its share", "gateway/internal/fair/pool.go",
		"h == nil && other.held > a.held+more {", "h == nil && other.held < 0 {"},
	{"gateway-closes-paused-watch", "an unread watch closes its connection", "gateway/internal/etcdapi/grpc.go",
		"held, held.MarkStalled)", "held, grpcapi.ConnectionOf(s.ctx).Disconnect)"},
	{"gateway-stops-at-once", "a shutdown cancels gRPC writes", "gateway/internal/grpcapi/server.go",
		"time.Since(busy) < stopGrace", "time.Since(busy) < 0"},
	{"gateway-never-queues", "guarded writes can starve the renewal of a lock", "gateway/internal/core/update.go",
		"queued.Pessimistic = true", "queued.Pessimistic = false"},
}
