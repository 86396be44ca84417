package mutants

// KeyspaceRoutes are the mutants of the routes and commands of keyspaces.
var KeyspaceRoutes = []Mutant{
	{"default-vanishes", "DEFAULT is not found while the first write creates it", "scheduler/internal/keyspaceapi/pd.go",
		"v.kind == kind.Undecided || v.pending", "v.kind == kind.Undecided"},
	{"keyspace-loads-early", "clients load a keyspace before its bounds exist", "scheduler/internal/keyspaceapi/pd.go",
		"case k.State == keyspace.Creating:", "case false:"},
	{"drop-ignores-the-id", "a drop hits a newer keyspace of the same name", "scheduler/internal/keyspaceapi/own.go",
		"req.ID != nil && *req.ID != k.ID", "false"},
	{"drop-needs-no-consent", "a script drops a keyspace without --yes", "cmd/flotilla/internal/command/question.go",
		"case !con.CanAsk():", "case false:"},
}
