package mutants

// ConsoleAccess are the mutants of the ways to the console: hosts, sessions and the key browser.
var ConsoleAccess = []Mutant{
	{"access-any-host", "a scheduler serves browsers under any name", "security/guard/browser.go",
		"ctx = browser.Mark(ctx)", "_ = browser.Mark"},
	{"access-link-works-twice", "the link of flotilla console opens a second session", "cmd/flotilla/internal/webconsole/session.go",
		"s.opened.Swap(true)", "s.opened.Swap(false)"},
	{"access-cookie-for-all-ports", "other local servers receive the session's cookie", "cmd/flotilla/internal/webconsole/session.go",
		`Path: "/" + s.prefix + "/"`, `Path: "/"`},
	{"access-change-sent-twice", "a change is repeated after its response was lost", "cmd/flotilla/internal/webconsole/proxy.go",
		"(reads || !sent)", "(reads || !sent || true)"},
	{"keys-for-clients", "a client's certificate may browse keys", "scheduler/internal/keybrowser/browser.go",
		"guard.HTTPAllowed(b.Security, r, guard.Admin)", "guard.HTTPAllowed(b.Security, r, guard.Admin) && false"},
	{"keys-resolve-locks", "the list of keys resolves the locks that it meets", "kv/client/peek.go",
		"ignoresLocks = true", "ignoresLocks = false"},
	{"keys-page-skips-a-key", "a key that a lock pushes off the page is lost", "scheduler/internal/keybrowser/list.go",
		"p.keys[:p.limit], p.keys[p.limit].Key", "p.keys[:p.limit], base.NextKey(p.keys[p.limit].Key)"},
}
