package lineedit

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"

	"golang.org/x/term"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Open begins to read standard input, which is a terminal, until ctx ends. The editor draws on standard
// error. If that is not a terminal that can move its cursor, there is no history and no completion.
func Open(ctx context.Context, con *command.Console, history *History, complete Completer) *Editor {
	e := &Editor{keyboard: newKeyboard(ctx), screen: con.Err, columns: columns, restore: func() {}}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	go func() {
		defer signal.Stop(interrupts)
		for {
			select {
			case <-interrupts:
				e.keyboard.interrupt()
			case <-ctx.Done():
				return
			}
		}
	}()
	if screen := con.Terminal(); screen != nil && os.Getenv("TERM") != "dumb" {
		if restore, err := makeRaw(screen); err == nil {
			e.screen, e.restore = screen, restore
			e.useLibrary(history, complete)
		}
	}
	go e.keyboard.read(os.Stdin)
	return e
}

// Close restores the terminal.
func (e *Editor) Close() { e.restore() }

// makeRaw puts the input into raw mode, and asks the terminal to mark pasted text.
func makeRaw(screen io.Writer) (restore func(), err error) {
	input := int(os.Stdin.Fd())
	before, err := term.MakeRaw(input)
	if err != nil {
		return nil, err
	}
	restoreOutput, err := processOutput()
	if err != nil {
		_ = term.Restore(input, before) // err says more
		return nil, err
	}
	fmt.Fprint(screen, "\x1b[?2004h")
	return func() {
		_ = term.Restore(input, before) // fails only if the terminal has closed
		fmt.Fprint(screen, "\x1b[?2004l")
		restoreOutput()
	}, nil
}

func columns() int {
	if width, _, err := term.GetSize(int(os.Stderr.Fd())); err == nil && width > 0 {
		return width
	}
	return 80
}
