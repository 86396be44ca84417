package script

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// Run runs commands and prints their results.
type Run struct {
	Keys    Keys
	Console *command.Console
	JSON    bool
}

// All runs a script up to its first error.
func (r Run) All(ctx context.Context, script []Statement) error {
	for _, s := range script {
		if err := r.One(ctx, s); err != nil {
			return fmt.Errorf("line %d: %w", s.Line, err)
		}
	}
	return nil
}

// One runs one command.
func (r Run) One(ctx context.Context, s Statement) error {
	switch {
	case s.Writes():
		return r.Keys.write(ctx, s)
	case s.Verb == "scan":
		return r.scan(ctx, client.Scan{From: s.args[0], To: s.args[1], Limit: s.limit})
	}
	value, found, err := r.Keys.get(ctx, s.args[0])
	switch {
	case err != nil:
		return err
	case s.Verb == "get":
		return r.print(s.args[0], value, found)
	}
	return r.require(s, value, found)
}

func (r Run) scan(ctx context.Context, s client.Scan) error {
	for p, err := range r.Keys.Range(ctx, s) {
		if err != nil {
			return err
		}
		if errors.Is(ctx.Err(), context.Canceled) { // a terminal may take long to show the rest of a page
			return context.Cause(ctx)
		}
		if err := r.print(p.Key, p.Value, true); err != nil {
			return err
		}
	}
	return nil
}

func (r Run) print(key, value []byte, found bool) (err error) {
	switch {
	case r.JSON && found:
		return r.Console.PrintJSON(command.Pair{Key: command.Printable(key), Value: new(command.Printable(value))})
	case r.JSON:
		return r.Console.PrintJSON(command.Pair{Key: command.Printable(key)})
	case found:
		_, err = fmt.Fprintf(r.Console.Out, "%s\t%s\n", Word(key), Word(value))
	default:
		_, err = fmt.Fprintf(r.Console.Out, "# %s is absent\n", Word(key))
	}
	return err
}

// require checks a condition.
func (r Run) require(s Statement, value []byte, found bool) error {
	key, want := s.args[0], s.args[1]
	short := func(b []byte) string { return command.Abridged(Word(b)) }
	switch {
	case s.Verb == "absent" && found:
		return command.NotMet(fmt.Sprintf("key %s is not absent: it holds %s", short(key), short(value)))
	case s.Verb == "expect" && !found:
		return command.NotMet(fmt.Sprintf("key %s does not exist, and expect wants the value %s", short(key), short(want)))
	case s.Verb == "expect" && !bytes.Equal(value, want):
		return command.NotMet(fmt.Sprintf("key %s holds %s, not %s", short(key), short(value), short(want)))
	}
	return r.Keys.keep(s)
}
