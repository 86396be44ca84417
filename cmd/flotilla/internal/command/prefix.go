package command

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

// Prefix is an argument of --prefix, as it was typed.
//
// keyspace create reads vol1\xfd as five bytes. All other commands read it as eight characters, like
// any key, and would succeed without finding a key. Scripts rely on both meanings, so these commands
// look at the keys to notice the mistake.
type Prefix string

// KeyFinder reports whether a key has a prefix.
type KeyFinder func(ctx context.Context, prefix []byte) (bool, error)

// unescaped returns the other meaning of the argument, or nil if it has only one.
func (p Prefix) unescaped() []byte {
	if notation, _ := Notation(string(p)); notation != "" || !strings.Contains(string(p), `\`) {
		return nil
	}
	other, _ := ParseBytes("esc:" + string(p)) // nil if its backslashes are no escapes
	return other
}

// Ambiguous reports whether the argument has escapes, but no notation.
func (p Prefix) Ambiguous() bool { return p.unescaped() != nil }

func (p Prefix) spellings() string {
	return fmt.Sprintf("%s to decode the escapes, or %s to keep the backslashes", ShellQuote("esc:"+string(p)), ShellQuote("text:"+string(p)))
}

// Note tells the user how an ambiguous argument is read, where no keys show what was meant.
func (p Prefix) Note(con *Console) {
	if p.Ambiguous() {
		con.Notef("the prefix %s is read as plain text; write %s", ShellQuote(string(p)), p.spellings())
	}
}

// Check fails if no key has an ambiguous prefix, and some key has its other meaning.
func (p Prefix) Check(ctx context.Context, con *Console, has KeyFinder) error {
	decided, err := p.decide(ctx, has)
	if !decided && err == nil {
		p.Note(con)
	}
	return err
}

// decide reports whether the meaning is known. If it is the other one, it also returns an error.
func (p Prefix) decide(ctx context.Context, has KeyFinder) (decided bool, _ error) {
	if !p.Ambiguous() {
		return true, nil
	}
	if found, err := has(ctx, []byte(p)); found || err != nil {
		return found, err
	}
	if found, err := has(ctx, p.unescaped()); !found {
		return false, err
	}

	mistake := fmt.Sprintf("no key begins with the plain text %s, but some begin with the bytes that its escapes stand for", ShellQuote(string(p)))
	return true, Advise(NotMet(mistake), "--prefix "+p.spellings())
}

const prefixRecheck = 5 * time.Second

// CheckDuring is like Check for a command that waits for future keys. It calls run, and repeats the
// check meanwhile until a key appears. A mistake ends the context of run.
func (p Prefix) CheckDuring(ctx context.Context, con *Console, has KeyFinder, run func(context.Context) error) error {
	switch decided, err := p.decide(ctx, has); {
	case err != nil:
		return err
	case decided:
		return run(ctx)
	}
	p.Note(con)

	ctx, cancel := context.WithCancel(ctx)
	checked := make(chan error, 1)
	go func() {
		mistake := p.awaitDecision(ctx, has)
		if mistake != nil {
			cancel()
		}
		checked <- mistake
	}()

	err := run(ctx)
	cancel()
	if mistake := <-checked; mistake != nil {
		return mistake
	}
	return err
}

// awaitDecision returns only a mistake. The command itself decides whether to outlast an outage.
func (p Prefix) awaitDecision(ctx context.Context, has KeyFinder) error {
	for {
		if env.Real().Sleep(ctx, prefixRecheck) != nil {
			return nil
		}
		if decided, err := p.decide(ctx, has); decided {
			return err
		}
	}
}

// AnyKey is the result of a KeyFinder, given a scan. A scan that is rejected, for its rights or its
// kind of keys, finds none: the command reports that itself if it concerns its own keys.
func AnyKey[P any](pairs iter.Seq2[P, error]) (bool, error) {
	for _, err := range pairs {
		if errors.As(err, new(*client.Refused)) {
			return false, nil
		}
		return err == nil, err
	}
	return false, nil
}
