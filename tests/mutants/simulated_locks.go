package mutants

import "slices"

// SimulatedLocks are the mutants of locks and closed times that the simulation must find by itself.
// Most belong to other lists, whose tests know where to look.
var SimulatedLocks = append(named(slices.Concat(Pessimistic, ClosedTime),
	"unlock-no-region", "prewrite-dropped", "prewrite-leaves-lock", "prewrite-forgets-heartbeat",
	"closed-commit-below", "closed-before-apply", "closed-drop-unsaid",
),
	Mutant{"sim-conflict-unseen", "a lock is granted as if the key had no later commit", lockRules,
		"newerCommit(front, newest, p.ForUpdate)", "newerCommit(mvcc.Front{}, mvcc.Version{}, p.ForUpdate)"},
	Mutant{"sim-flights-ignored", "a round does not wait for the writes in flight", "kv/txn/closing.go",
		"if len(flights) == 0 {", "if true {"},
	Mutant{"sim-reads-unprotected", "a serializable transaction does not protect what it reads", "kv/client/tx_protect.go",
		"if tx.serializable {\n\t\treturn", "if false {\n\t\treturn"},
	Mutant{"sim-latest-ignores-lock", "a get without a timestamp takes a locked key for empty", "kv/client/latest.go",
		"if len(locks) == 0 {", "if len(locks) >= 0 {"},
	Mutant{"sim-batch-reads-snapshot", "keys that are locked together return old values", "kv/client/tx_lock_together.go",
		"g.response, s.reads)", "g.response, false)"},
)

// named returns the mutants of a list that have these names. It panics if one is missing.
func named(list []Mutant, names ...string) (found []Mutant) {
	for _, name := range names {
		i := slices.IndexFunc(list, func(m Mutant) bool { return m.Name == name })
		if i < 0 {
			panic("no mutant is called " + name)
		}
		found = append(found, list[i])
	}
	return found
}
