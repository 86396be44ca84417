package script

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Printer prints rows, one on each line.
type Printer struct {
	Console  *command.Console
	JSON     bool
	Words    bool // print text that is valid as the arguments of put
	KeysOnly bool
	TTL      bool // also print when a key expires
}

// Print prints a key that exists.
func (p Printer) Print(r Row) error {
	if p.JSON {
		return p.Console.PrintJSON(p.pair(r))
	}

	line := p.word(r.Key)
	if !p.KeysOnly {
		line += "\t" + p.word(r.Value)
	}
	return p.printLine(line, r)
}

// PrintValue is like Print, but omits the key in text.
func (p Printer) PrintValue(r Row) error {
	if p.JSON {
		return p.Print(r)
	}
	return p.printLine(p.word(r.Value), r)
}

// PrintGet is like Print for a key that may be absent.
func (p Printer) PrintGet(r Row) error {
	switch {
	case r.Value != nil:
		return p.Print(r)
	case p.JSON:
		return p.Console.PrintJSON(command.Pair{Key: command.Printable(r.Key)})
	}
	return p.printLine("# "+p.word(r.Key)+" is absent", r)
}

// PrintAll prints each row as it arrives.
func (p Printer) PrintAll(ctx context.Context, rows iter.Seq2[Row, error]) error {
	for r, err := range rows {
		if err != nil {
			return err
		}
		if errors.Is(ctx.Err(), context.Canceled) { // a terminal may take long to show the rest of a page
			return context.Cause(ctx)
		}
		if err := p.Print(r); err != nil {
			return err
		}
	}
	return nil
}

// PrintCount prints a number of keys.
func (p Printer) PrintCount(n uint64) error {
	if p.JSON {
		return p.Console.PrintJSON(map[string]uint64{"count": n})
	}
	_, err := fmt.Fprintln(p.Console.Out, n)
	return err
}

func (p Printer) pair(r Row) command.Pair {
	pair := command.Pair{Key: command.Printable(r.Key)}
	if !p.KeysOnly {
		pair.Value = new(command.Printable(r.Value))
	}
	if p.TTL {
		pair.TTL = float64(r.TTL)
	}
	if p.TTL && !r.Deadline.IsZero() {
		pair.Deadline = command.WallTime(r.Deadline)
	}
	return pair
}

func (p Printer) printLine(line string, r Row) error {
	switch {
	case !p.TTL || r.TTL == 0:
	case p.Words:
		line += fmt.Sprintf("\t# %d s", r.TTL)
	default:
		line += fmt.Sprintf("\t%d s", r.TTL)
	}
	_, err := fmt.Fprintln(p.Console.Out, line)
	return err
}

func (p Printer) word(b []byte) string {
	switch {
	case !p.Words:
		return p.Console.Readable(command.Printable(b))
	case p.Console.OutIsTerminal() && needsEscapes(b):
		escaped := command.EscapeText(command.Literal(string(b)))
		return `"` + strings.ReplaceAll(escaped, `"`, `\"`) + `"`
	}
	return Word(b)
}
