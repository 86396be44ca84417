package shell

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
)

const rolledBack = "the open transaction was rolled back"

// fromPipe runs each line as it arrives, up to the first error.
func (s *session) fromPipe(ctx context.Context, in io.Reader) error {
	err := s.runLines(ctx, script.NewLines(in))
	switch {
	case s.open == nil:
		return err
	case err == nil:
		err = command.NotMet("the input has ended without commit")
	}
	return fmt.Errorf("%w; %s", err, rolledBack)
}

func (s *session) runLines(ctx context.Context, lines *script.Lines) error {
	for {
		line, err := command.Await(ctx, lines.Next)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.execute(ctx, line); errors.Is(err, errExit) {
			return nil
		} else if err != nil {
			return fmt.Errorf("line %d: %w", lines.Number, err)
		}
	}
}
