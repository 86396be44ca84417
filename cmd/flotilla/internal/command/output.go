package command

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
)

// Console is where a command prints.
type Console struct {
	Out      io.Writer // for results
	Err      io.Writer // for progress, warnings and questions
	Verbatim io.Writer // Out without escaping, for bytes that the user has asked for

	stdout   io.Writer // where Out ends, which may be a file
	terminal io.Writer // Err without escaping if it is a terminal, and otherwise nil

	outIsTerminal bool
}

// OutIsTerminal reports whether the results go to a terminal.
func (con *Console) OutIsTerminal() bool { return con.outIsTerminal }

// Through returns a console whose results go to a buffer, from which the caller copies them to Out.
func (con *Console) Through(buffer io.Writer) *Console {
	return &Console{Out: buffer, Err: con.Err, outIsTerminal: con.outIsTerminal}
}

// Terminal returns Err without escaping if it is a terminal, and otherwise nil.
func (con *Console) Terminal() io.Writer { return con.terminal }

// output records the first write error, so that commands need not check every write.
type output struct {
	to     io.Writer
	failed error // the first
}

func (o *output) Write(p []byte) (int, error) {
	n, err := o.to.Write(p)
	if o.failed == nil {
		o.failed = err
	}
	return n, err
}

// Buffered calls do with a console that buffers its output, and flushes it, also after an error.
func (con *Console) Buffered(do func(*Console) error) error {
	out := bufio.NewWriter(con.Out)
	err := do(con.Through(out))
	return cmp.Or(err, out.Flush())
}

// Notef prints a remark that is not part of the result.
func (con *Console) Notef(format string, args ...any) {
	fmt.Fprintf(con.Err, "flotilla: "+format+"\n", args...)
}

// Printf prints a part of the result.
func (con *Console) Printf(format string, args ...any) { fmt.Fprintf(con.Out, format, args...) }

// PrintJSON prints v as one line of JSON.
func (con *Console) PrintJSON(v any) error {
	e := json.NewEncoder(con.Out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// PrintResult prints result as JSON if that format is selected, and calls text otherwise.
func (con *Console) PrintResult(f *Format, result any, text func()) error {
	if f.JSON() {
		return con.PrintJSON(result)
	}
	text()
	return nil
}
