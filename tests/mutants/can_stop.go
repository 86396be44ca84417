package mutants

// CanStop are the mutants of the check before a restart.
var CanStop = []Mutant{
	{"can-stop-half-is-enough", "two of four voters count as a majority", "internal/hosts/canstop/majority.go",
		"2*n > len(set)", "2*n >= len(set)"},
	{"can-stop-ignores-links", "the remaining voters need not reach each other", "internal/hosts/canstop/majority.go",
		"return !found ||", "return found || !found ||"},
	{"can-stop-ignores-incoming", "a joint configuration needs only its old majority", "internal/hosts/canstop/store.go",
		"{outgoing, incoming}", "{outgoing, append(incoming[:0], outgoing...)}"},
	{"can-stop-own-commit", "a replica that has missed entries counts as caught up", "internal/hosts/canstop/store.go",
		"state.Applied < commit", "state.Applied < state.Commit"},
	{"can-stop-silent-is-down", "two stores that are cut off count as down", "internal/hosts/canstop/store.go",
		"return majority(set, silent)", "return false"},
}
