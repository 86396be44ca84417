package script

import (
	"bytes"
	"context"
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
	for len(script) > 0 {
		covered, err := r.Keys.readAhead(ctx, script)
		if err != nil {
			return fmt.Errorf("line %d: reading the keys up to line %d: %w", script[0].Line, script[covered-1].Line, err)
		}

		for _, s := range script[:covered] {
			if err := r.One(ctx, s); err != nil {
				return fmt.Errorf("line %d: %w", s.Line, err)
			}
		}
		script = script[covered:]
	}
	return nil
}

// One runs one command.
func (r Run) One(ctx context.Context, s Statement) error {
	if err := s.prefix.Check(ctx, r.Console, r.hasPrefix); err != nil {
		return err
	}

	out := r.printer(s)
	switch s.Verb {
	case "put", "rm":
		return r.Keys.write(ctx, s)
	case "scan":
		return out.PrintAll(ctx, r.Keys.Rows(ctx, s.scan))
	case "count":
		n, err := Count(ctx, r.Keys, s.scan.From, s.scan.To)
		if err != nil {
			return err
		}
		return out.PrintCount(n)
	case "incr": // and then print the sum, like get
		if err := r.Keys.write(ctx, s); err != nil {
			return err
		}
	}

	row, err := r.Keys.get(ctx, s.args[0])
	switch {
	case err != nil:
		return err
	case s.Verb == "get", s.Verb == "incr":
		return out.PrintGet(row)
	}
	return r.require(ctx, s, row)
}

func (r Run) printer(s Statement) Printer {
	return Printer{Console: r.Console, JSON: r.JSON, Words: true, KeysOnly: s.scan.KeyOnly, TTL: s.showTTL}
}

func (r Run) hasPrefix(ctx context.Context, prefix []byte) (bool, error) {
	first := client.Prefix(prefix)
	first.Limit, first.KeyOnly = 1, true
	return command.AnyKey(r.Keys.Rows(ctx, first))
}

// Count returns the number of keys in [from, to).
func Count(ctx context.Context, keys Keys, from, to []byte) (n uint64, _ error) {
	for _, err := range keys.Rows(ctx, client.Scan{From: from, To: to, KeyOnly: true, Verify: true}) {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}

// require runs expect, absent or cas on a key that has been read.
func (r Run) require(ctx context.Context, s Statement, row Row) error {
	want := s.args[1:] // no value if the key must be absent
	if s.Verb == "cas" {
		want = want[:len(want)-1]
	}

	short := func(b []byte) string { return command.Abridged(r.printer(s).word(b)) }
	switch key, found := short(row.Key), row.Value != nil; {
	case len(want) == 0 && found:
		return command.NotMet(fmt.Sprintf("key %s is not absent: it holds %s", key, short(row.Value)))
	case len(want) > 0 && !found:
		return command.NotMet(fmt.Sprintf("key %s does not exist, and %s wants the value %s",
			key, s.Verb, short(want[0])))
	case found && !bytes.Equal(row.Value, want[0]):
		return command.NotMet(fmt.Sprintf("key %s holds %s, not %s", key, short(row.Value), short(want[0])))
	case s.Verb == "cas":
		return r.Keys.write(ctx, s)
	}
	return r.Keys.keep(ctx, row)
}
