package command

import "os"

// CanAsk reports whether an interactive user can be asked a question.
func (con *Console) CanAsk() bool { return IsTerminal(os.Stdin) && typed() }

// IsTerminal reports whether a file is a terminal.
func IsTerminal(file *os.File) bool {
	info, err := file.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}
