package mutants

const serverRoles = "cmd/flotilla/internal/serve/roles.go"

// Notify are the mutants of what the servers report to systemd.
var Notify = []Mutant{
	{"notify-ready-early", "a store is ready while it waits for the scheduler", serverRoles,
		"notify(stateStarting)", "notify(stateStarting); notify(stateReady)"},
	{"notify-ready-in-shutdown", "a server that drains reports that it runs", serverRoles,
		"notify(stateStopping)", "notify(stateReady)"},
}
