package lineedit

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/nyaosorg/go-readline-ny"
	"github.com/nyaosorg/go-readline-ny/moji"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Completer completes the part of the line before the cursor. Ctrl-C ends its context.
type Completer func(ctx context.Context, line string) Completion

// Completion is the response to Tab.
type Completion struct {
	Line    string   // if not empty, replaces the part before the cursor
	Choices []string // to list
	Remark  string   // to print below them
}

func (e *Editor) complete(b *readline.Buffer, complete Completer) {
	if b.Cursor < len(b.Buffer) && !moji.IsSpaceMoji(b.Buffer[b.Cursor].Moji) {
		return // inside a word
	}
	switch c := complete(e.last.ctx, b.SubString(0, b.Cursor)); {
	case e.last.ctx.Err() != nil:
	case c.Line != "":
		b.ReplaceAndRepaint(0, c.Line)
	case len(c.Choices) > 0 || c.Remark != "":
		out := command.Escaped(b.Out)
		fmt.Fprintln(out)
		printColumns(out, c.Choices, e.columns())
		if c.Remark != "" {
			fmt.Fprintln(out, c.Remark)
		}
		b.RepaintAll()
	}
}

func printColumns(out io.Writer, words []string, screenWidth int) {
	const gap = 2
	width := gap
	for _, word := range words {
		width = max(width, int(readline.GetStringWidth(word))+gap)
	}
	for row := range slices.Chunk(words, max(1, screenWidth/width)) {
		for _, word := range row[:len(row)-1] {
			fmt.Fprint(out, word, strings.Repeat(" ", width-int(readline.GetStringWidth(word))))
		}
		fmt.Fprintln(out, row[len(row)-1])
	}
}
