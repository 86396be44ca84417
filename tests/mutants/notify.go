package mutants

const serverService = "cmd/flotilla/internal/serve/service.go"

// Notify are the mutants of what the servers report to systemd.
var Notify = []Mutant{
	{"notify-ready-early", "a store is ready while it waits for the scheduler", serverService,
		"report(stateStarting)", "report(stateStarting); report(stateReady)"},
	{"notify-ready-in-shutdown", "a server that drains reports that it runs", serverService,
		"report(stateStopping)", "report(stateReady)"},
}
