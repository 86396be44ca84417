package mutants

// Elections are the mutants of package lock, and of what the recipes for HTTP rely on.
var Elections = []Mutant{
	{"guard-only-reads", "a guarded write does not conflict with the lock's deletion", "kv/client/lock/claim.go",
		"tx.GetForUpdate(ctx, k.key)", "tx.Get(ctx, k.key)"},
	{"token-is-start", "the token is not the acquisition's commit", "kv/client/lock/claim.go",
		"last.CommitTS()", "last.StartTS()"},
	{"never-settles", "an acquisition with an unknown outcome counts as failed", "kv/client/lock/claim.go",
		"commit, err = k.client.Settle(ctx, err)", "err = ErrHeld"},
	{"gives-up-late", "the context outlives the lock", "kv/client/lock/claim.go",
		"k.ttl - k.ttl/4", "2 * k.ttl"},
	{"waits-in-turn", "a guarded write waits for other keys while it blocks renewals", "kv/client/tx_guard.go",
		"tx.lockOrAbort(ctx, items)", "tx.lockOrAbort(ctx, items[:0])"},
	{"free-lock-matches", "a condition on a value holds for an absent key", "gateway/internal/core/conditions.go",
		"e.Value != nil && bytes.Equal(", "e.Value == nil || bytes.Equal("},
	{"marker-ignored", "an increment runs although a condition has failed", "gateway/internal/core/txn.go",
		"ran = req.Failure", `ran = req.Failure
		if !resp.Succeeded && len(req.Success) == 2 { // a marker and an increment
			_, _ = r.evaluate(ctx, req.Success[1:])
		}`},
}
