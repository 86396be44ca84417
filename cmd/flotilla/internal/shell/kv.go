package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
)

// isCommand reports whether a verb reads or writes keys.
func isCommand(verb string) bool {
	return slices.Contains(allVerbs, verb) && !slices.Contains(ownVerbs, verb)
}

// findKV returns a new subcommand of flotilla kv, or nil if there is none of that name.
func (s *session) findKV(ctx context.Context, verb string, transactional bool) *cobra.Command {
	c, _, err := s.KV(ctx, transactional).Find([]string{verb})
	if err != nil || !c.HasParent() {
		return nil
	}
	c.InitDefaultHelpFlag() // also adds the parent's flags
	return c
}

// runKV runs a line as a subcommand of flotilla kv, which applies the timeout itself.
func (s *session) runKV(ctx context.Context, line script.Line) error {
	limited, cancel := context.WithTimeout(ctx, s.Flags.Timeout)
	defer cancel()
	transactional, err := s.transactional(limited)
	if err != nil {
		return command.Interrupted(ctx, err)
	}

	c := s.findKV(ctx, line.Verb(), transactional)
	_, err = s.Console.Execute(c.Root(), append([]string{c.Name()}, line.Arguments(c.Flags())...))
	if errors.As(err, new(*pflag.NotExistError)) {
		return fmt.Errorf("%w; quote a word that is no flag", err)
	}
	return err
}

// noteLiteralFlags warns of a line such as rm --all, which removes the key "--all".
func (s *session) noteLiteralFlags(ctx context.Context, line script.Line) {
	if !line.Basic() {
		return
	}
	for _, name := range line.FlagNames() {
		if c := s.findKV(ctx, line.Verb(), false); c != nil && c.Flags().Lookup(name) != nil {
			s.Console.Notef("--%s is a key or a value here, because the line has no other; see help %s", name, c.Name())
		}
	}
}

// help describes the shell, or one subcommand of flotilla kv.
func (s *session) help(ctx context.Context, topic []string) error {
	if len(topic) > 0 {
		if c := s.findKV(ctx, strings.ToLower(topic[0]), false); c != nil {
			c.SetOut(s.Console.Out)
			return c.Help()
		}
	}
	_, err := io.WriteString(s.Console.Out, Help+"\n")
	return err
}
