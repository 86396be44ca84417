package mutants

// Rights are the mutants of the rights on the scheduler, and of revoked certificates.
var Rights = []Mutant{
	{"rights-call-unnamed", "a forwarded call has the rights of the follower", "scheduler/internal/access/forward.go",
		`who.Serial != "" {`, `who.Serial == "none" {`},
	{"rights-request-unnamed", "a forwarded HTTP request has the rights of the follower", "scheduler/server/forward_http.go",
		"access.ForwardRequest(p.Out)", "access.ForwardRequest(p.In)"},
	{"rights-claim-believed", "a user may say that it acts for an administrator", "scheduler/internal/access/forward.go",
		"trusted := direct.Privileged ||", "trusted := true ||"},
	{"rights-gc-now", "a client moves the shared safe point to the present", "scheduler/internal/gcservice/legacy.go",
		"AdvanceBoth(r.now, r.limit(req.SafePoint))", "AdvanceBoth(r.now, req.SafePoint)"},
	{"rights-foreign-hold", "a user releases the hold of an administrator's backup", "scheduler/internal/gcservice/request.go",
		"old.Owner != r.who.User", `old.Owner != r.who.User && old.Owner != ""`},
	{"rights-stream-unchecked", "a stream is checked only when it is opened", "internal/caller/guard.go",
		"next(srv, guarded)", "next(srv, stream)"},
	{"rights-unknown-is-open", "a scheduler without the catalog serves users", "scheduler/internal/access/port.go",
		"p.Guard.Index() == nil && p.Guard.Restricts(who)", "false"},
	{"rights-stores-cut-off", "the stores' certificate is revoked without a warning", "scheduler/internal/access/service.go",
		"if !req.Force {", "if false {"},
	{"rights-store-not-named", "a store that is cut off counts as confirmed", "scheduler/internal/access/describe.go",
		"storeNames(unconfirmed)", "storeNames(nil)"},
}
