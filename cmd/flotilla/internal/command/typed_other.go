//go:build !unix

package command

// typed reports whether the command was typed at a shell. This platform cannot detect that.
func typed() bool { return false }
