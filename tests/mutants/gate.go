package mutants

const (
	gateRules   = "kv/internal/gate/rules.go"
	keptCatalog = "kv/internal/keptcatalog/keeper.go"
)

// Gate are the mutants of keyspaces and rights on a store.
var Gate = []Mutant{
	{"single-unchecked", "gets and puts of a stream do not pass the gate", "kv/server/groups.go",
		"case !s.o.Gate.Try(g.stream.caller, c.describe(), g.call.ref):", "case false:"},
	{"prewrite-unchecked", "small prewrites of a stream do not pass the gate", "kv/server/groups.go",
		"s.o.Gate.Try(g.stream.caller, gate.Describe(m), call.ref)", "gate.Describe(m).Op != 0"},
	{"destroy-start-only", "only the start of a range to destroy is checked", gateRules,
		"range x.Parts(keys) {", "range []keyspace.Place{x.OfKey(keys.Start)} {"},
	{"crossing-served", "a region that crosses a keyspace's bound is served", gateRules,
		"case !within &&", "case !within && false &&"},
	{"mark-gives-rights", "any client may mark its requests to get every right", gateRules,
		"return r.All && (mayDoAll(x, who) || backsUp(x, who, r))", "return r.All"},
	{"backup-decides", "a user who may only back up commits and rolls back locks", "kv/internal/gate/backup.go",
		"|| r.neutral)", "|| r.Op == Resolve)"},
	{"backup-expires", "a user who may only back up says that a lock has expired", "kv/internal/gate/backup.go",
		"m.CurrentTs == 0 && ", ""},
	{"foreign-secondary", "a lock names a secondary key in another keyspace", gateRules,
		"slices.ContainsFunc(r.Secondaries, foreign)", "slices.ContainsFunc(r.Secondaries[:0], foreign)"},
	{"full-keeps-data", "a full keyspace refuses deletes", gateRules,
		"k.Full && r.Op == Put", "k.Full && right == keyspace.Write"},
	{"other-kind-served", "a keyspace with a kind serves the other kind of keys", gateRules,
		"p.Keyspace.CheckMode(p.Mode)", "nil"},
	{"missed-is-empty", "a keyspace whose creation the store has missed appears empty", gateRules,
		"unlessUnknown(x, r, p, in, err)", "err"},
	{"dropped-is-served", "the client of a dropped keyspace reaches the next owner of its prefix", gateRules,
		"checkDropped(x, r, p)", "checkDropped(x, Request{}, p)"},
	{"any-epoch", "a request is judged by the bounds of another epoch", "kv/internal/gate/gate.go",
		" && region.EpochOf(in).Version == ref.Epoch.Version", ""},
	{"waits-shown", "lock waits show the keys of all keyspaces", "kv/internal/gate/waits.go",
		"x != nil && !x.Mask(who).HidesKey(key)", "x != nil"},
	{"lock-shown", "a lock shows its primary key in another keyspace", "kv/internal/gate/locks.go",
		"hidden(l.PrimaryLock) || ", ""},
	{"open-after-restart", "a store that has lost its catalog admits everybody", keptCatalog,
		"case err == nil: // as on every new store", "case err == nil:\n\t\tk.index.Store(keyspace.NewIndex(new(keyspace.Catalog)))"},
	{"unsaved-confirmed", "a store confirms a catalog that a restart would lose", keptCatalog,
		"body, unsaved == nil)", "body, true)"},
	{"kind-not-told", "a store takes the rows of a raw keyspace for a raw cluster", "kv/node/guards.go",
		"n.kind.Known,", "nil,"},
	{"split-not-encoded", "a raw V2 client splits at a key that is not encoded", "kv/server/split_region.go",
		"req.IsRawKv && !isV2(req.Context)", "req.IsRawKv"},
	{"rows-not-encoded", "raw rows of a keyspace have plain keys, which cannot be bounds", "kv/node/node.go",
		"encodedOptions.Encoded = true", "encodedOptions.Encoded = false"},
	{"destroy-sees-all", "a V2 client's range is destroyed with requests that do not reach it", "kv/node/destroy_range.go",
		"ApiVersion: v,", "ApiVersion: v & 0,"},
}
