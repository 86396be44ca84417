package command

import (
	"fmt"
	"os"
)

// CanRedraw reports whether the results go to a terminal that can move its cursor.
func (con *Console) CanRedraw() bool {
	file, ok := con.stdout.(*os.File)
	return ok && os.Getenv("TERM") != "dumb" && IsTerminal(file)
}

// ClearScreen moves the cursor to the top of the terminal, and erases all below.
func (con *Console) ClearScreen() { fmt.Fprint(con.Verbatim, "\x1b[H\x1b[J") }
