package mutants

// Forwarding are the mutants of the names that gateways forward.
var Forwarding = []Mutant{
	{"forward-any-sender", "a store accepts a caller's name from every certificate", "internal/caller/forward.go",
		"case !gateway:", "case false:"},
	{"forward-gateway-unchecked", "a revoked gateway keeps serving", "internal/caller/forward.go",
		"who.Via = sender.serial", "_ = sender.serial"},
	{"forward-creation-dropped", "a store takes the next holder of a name for the revoked one", "internal/certinfo/certinfo.go",
		`number(fields.Get("created"))`, "0"},
	{"forward-revoked-users-withheld", "a gateway does not learn of revoked users", "scheduler/internal/access/gateways.go",
		"whole.Access.RevokedUsers", "nil"},
	{"forward-gateways-rights", "a store applies the gateway's rights instead of the caller's", "kv/internal/gate/caller.go",
		"who, _ := caller.Original(ctx, g.o.TLS)", "who := caller.Of(ctx, g.o.TLS)"},
	{"forward-token-unmarked", "a store takes a token for a certificate, and serves it after its revocation", "internal/caller/forward.go",
		`fields.Set("token", "1")`, `fields.Set("other", "1")`},
	{"forward-token-has-role", "a token is an administrator where clients are", "internal/caller/identity.go",
		"return !id.token && slices", "return slices"},
}
