package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/otherhalf"
	"github.com/flotillakv/flotilla/proto/kind"
)

// ownVerbs are the commands that a script does not have.
var ownVerbs = []string{"begin", "commit", "rollback", "help", "exit", "quit"}

// outsideVerbs are the commands of flotilla kv that cannot be part of a transaction.
var outsideVerbs = []string{"watch", "import", "export"}

var allVerbs = slices.Concat(script.Verbs(), outsideVerbs, ownVerbs)

var (
	errExit   = errors.New("the user has left the shell")
	errFailed = command.Advise(command.NotMet("not run, because the transaction has failed"), "rollback")
)

// session is the state of a shell between two lines.
type session struct {
	Options
	interactive bool
	keyspace    client.Keyspace
	known       kind.Kind        // of the cluster or keyspace; it never changes once it is decided
	open        *openTransaction // nil outside a transaction
}

// openTransaction holds nothing in the cluster before its commit, so dropping it rolls it back.
type openTransaction struct {
	keys            *script.InTransaction // nil after a failure
	commands, bytes int
}

func (s *session) failed() bool { return s.open != nil && s.open.keys == nil }

// fail records that a line has failed. A begin that fails also leaves a failed transaction, because
// the following lines were meant for one.
func (s *session) fail(line string) {
	if s.open != nil || strings.HasPrefix(strings.ToLower(strings.TrimSpace(line)), "begin") {
		s.open = &openTransaction{}
	}
}

// transactional reports whether a single command runs as a transaction.
func (s *session) transactional(ctx context.Context) (_ bool, err error) {
	if s.known != kind.Raw && s.known != kind.Transactional {
		if s.known, err = s.Kind(ctx); err != nil {
			return false, err
		}
	}
	if s.Txn && s.known == kind.Raw {
		return false, command.Advise(s.noTransactions(), "flotilla kv shell without --txn")
	}
	return s.Txn || command.UsesTransactions(s.keyspace, s.known), nil
}

func (s *session) noTransactions() error {
	return command.HoldsRawKeys(s.keyspace, ", which have no transactions")
}

// execute runs one line within the timeout.
func (s *session) execute(ctx context.Context, text string) error {
	line, err := script.Split(text)
	if err != nil {
		return command.Usage(err)
	}
	if len(line.Words) == 0 || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if s.open == nil && isCommand(line.Verb()) && !line.Basic() {
		return s.runKV(ctx, line)
	}

	runner := transaction.Runner{Client: s.Client, Flags: &s.Flags.Cluster,
		Interruptible: func(do func(context.Context) error) error { return do(ctx) }}
	limited, cancel := context.WithTimeout(ctx, s.Flags.Timeout)
	defer cancel()
	if err = s.dispatch(limited, runner, line); err == nil || client.IsOutcomeUnknown(err) {
		return err
	}
	if ctx.Err() != nil && line.Verb() == "commit" {
		return fmt.Errorf("nothing was written: %w", context.Cause(ctx))
	}
	return command.Interrupted(ctx, err)
}

func (s *session) dispatch(ctx context.Context, runner transaction.Runner, line script.Line) error {
	switch verb := line.Verb(); {
	case isCommand(verb):
		return s.statement(ctx, runner, line)
	case !slices.Contains(ownVerbs, verb):
		return command.Usage(fmt.Errorf("%q is not a command; the commands are %s",
			command.Abridged(line.Words[0]), strings.Join(allVerbs, ", ")))
	case verb == "help":
		return s.help(ctx, line.Words[1:])
	case len(line.Words) > 1:
		return command.Usage(fmt.Errorf("%s takes no arguments", verb))
	case verb == "exit", verb == "quit":
		return errExit
	case verb == "begin":
		return s.begin(ctx)
	case s.open == nil:
		return command.NotMet("no transaction is open; without begin, each command takes effect at once")
	case verb == "commit":
		return s.commit(ctx, runner)
	}
	s.open = nil
	s.confirm("rolled back")
	return nil
}

// statement runs a command of package script.
func (s *session) statement(ctx context.Context, runner transaction.Runner, line script.Line) error {
	if s.failed() {
		return errFailed
	}
	var statement script.Statement
	if err := statement.Parse(line); err != nil {
		return command.Usage(err)
	}
	s.noteLiteralFlags(ctx, line)

	runOn := func(keys script.Keys) error {
		return s.Console.Buffered(func(con *command.Console) error {
			return script.Run{Keys: keys, Console: con, JSON: s.Flags.JSON()}.One(ctx, statement)
		})
	}
	if t := s.open; t != nil {
		t.commands += statement.Commands()
		t.bytes += statement.Size()
		if t.commands > transaction.MaxKeys || t.bytes > transaction.MaxBytes {
			return command.Usage(errors.New("the transaction exceeds the limit of " + transaction.Limits("commands")))
		}
		return runOn(t.keys)
	}
	runIn := func(t *transaction.Attempt) error { return runOn(&script.InTransaction{Attempt: t}) }
	switch transactional, err := s.transactional(ctx); {
	case err != nil:
		return err
	case !transactional:
		return runOn(script.Raw{Client: s.Client})
	case !statement.Writes():
		return transaction.ViewOnce(ctx, s.Client, func(tx *client.Tx) error { return runIn(&transaction.Attempt{Tx: tx}) })
	}

	runner.Mode.WriteOnly = !statement.Reads()
	_, err := runner.Write(ctx, runIn)
	return err
}

func (s *session) begin(ctx context.Context) error {
	if s.open != nil {
		return command.NotMet("a transaction is already open")
	}
	switch _, err := s.transactional(ctx); {
	case err != nil:
		return err
	case s.known == kind.Raw:
		return s.noTransactions()
	case otherhalf.Exists(s.keyspace) && !s.Txn:
		return command.Advise(errcode.New(errcode.WrongDataKind, "the shell works on the raw keys of this keyspace, which have no transactions"),
			"flotilla kv shell --txn"+s.Flags.KeyspaceArgument())
	}
	tx, err := s.Client.BeginWith(ctx, client.TxOptions{SnapshotIsolation: s.SnapshotIsolation})
	if err == nil {
		s.open = &openTransaction{keys: &script.InTransaction{Attempt: &transaction.Attempt{Tx: tx}}}
	}
	return err
}

func (s *session) commit(ctx context.Context, runner transaction.Runner) error {
	keys := s.open.keys
	if s.open = nil; keys == nil {
		return command.NotMet("nothing was written: the transaction had failed, and was rolled back")
	}
	at, err := runner.Commit(ctx, keys.Attempt)
	switch {
	case err == nil:
		s.confirm("committed at %d", at)
	case errors.Is(err, client.ErrConflict):
		return command.Advise(fmt.Errorf("nothing was written: %w", err), "the transaction again, from begin")
	}
	return err
}

// confirm tells a user at a terminal that a command has succeeded.
func (s *session) confirm(format string, args ...any) {
	if s.interactive {
		s.Console.Notef(format, args...)
	}
}
