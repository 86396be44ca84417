package mutants

// Containers are the mutants of what servers in containers rely on: probes, and names whose
// addresses change.
var Containers = []Mutant{
	{"ready-while-unreached", "an update continues although no store has reached the restarted one", "kv/node/readiness.go",
		"r.unreached = waited", "r.unreached = 0"},
	{"ready-any-page", "any web server passes the probe", "cmd/flotilla/internal/ready/prober.go",
		` && body == "ok"`, ""},
	{"client-keeps-wrong-store", "a client never recovers from an outdated DNS record", "kv/client/attempt.go",
		"c.stores.Reconnect(", "c.stores.Refresh("},
	{"scheduler-keeps-wrong-store", "the scheduler never recovers from an outdated DNS record", "internal/rpc/storeconn/pool.go",
		" || code == codes.FailedPrecondition", ""},
}
