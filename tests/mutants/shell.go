package mutants

// Shell are the mutants of flotilla kv shell.
var Shell = []Mutant{
	{"shell-leaves-failed-transaction", "an error ends the transaction, and the next lines run outside it", "cmd/flotilla/internal/shell/session.go",
		"s.open = &openTransaction{}", "s.open = nil"},
	{"shell-paste-is-keys", "a pasted tab completes a key", "cmd/flotilla/internal/lineedit/decoder.go",
		"case d.pasting, isText(b):", "case isText(b):"},
	{"shell-keeps-raw-mode", "the shell does not restore the terminal", "cmd/flotilla/internal/lineedit/terminal.go",
		"_ = term.Restore(input, before) // fails", "// fails"},
}
