package command

import (
	"bufio"
	"fmt"
	"os"
	"strings"
)

// Confirm asks an interactive user a question, and reports whether the answer is yes. In a script
// it asks nothing, and returns true.
func (con *Console) Confirm(question string) bool {
	if !con.CanAsk() {
		return true
	}
	fmt.Fprint(con.Err, question+" [y/N] ")
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // end of input means no
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes"
}

// CanAsk reports whether Confirm would ask a user.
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
