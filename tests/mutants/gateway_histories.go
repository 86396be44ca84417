package mutants

// GatewayHistories are the mutants of the gateway that the checkers of histories must find.
var GatewayHistories = []Mutant{
	{"plain-raw-writes", "a raw put can come between the comparison and the write of a conditional one", "kv/raw/write.go",
		"j.kv.latches.TryShare(j.keys...)", "j.kv.latches.TryShare()"},
	{"write-skew", "a transaction does not protect the keys that it only reads", "gateway/internal/core/update.go",
		"TxOptions{WriteOnly:", "TxOptions{SnapshotIsolation: true, WriteOnly:"},
	{"unknown-as-unavailable", "a write that may still take effect is reported to have had none", "gateway/internal/core/errors.go",
		"code, message = errcode.OutcomeUnknown,", "code, message = errcode.Unavailable,"},
	{"snapshot-per-page", "each page of a scan has its own snapshot", "gateway/internal/core/scan.go",
		"t.view(ctx, token.at,", "t.view(ctx, 0,"},
}
