package command

import (
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// Count returns a number with its noun, such as "1 store" or "3 stores".
func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// NewTable returns a table in the style of all commands. Its Render method writes it to w.
func NewTable(w io.Writer, header ...any) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(w)
	t.SetStyle(table.StyleLight)
	t.Style().Options = table.OptionsNoBordersAndSeparators
	t.AppendHeader(header)
	return t
}

// ShortCommit abbreviates a revision as git does.
func ShortCommit(commit string) string {
	revision, _, _ := strings.Cut(commit, "-")
	return revision[:min(7, len(revision))] + commit[len(revision):]
}
