package shell

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/lineedit"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/otherhalf"
	"github.com/flotillakv/flotilla/proto/kind"
)

// fromTerminal runs what the user types, until the user or a signal ends the shell.
func (s *session) fromTerminal() error {
	ctx, stop := command.UntilTermination()
	defer stop()
	s.Console.Notef("%s; type help for the commands", s.describeKeys())
	history := s.openHistory()
	editor := lineedit.Open(ctx, s.Console, history, s.complete)
	defer editor.Close()
	err := s.converse(editor, history)
	if s.open != nil {
		s.Console.Notef(rolledBack)
	}
	return err
}

func (s *session) converse(editor *lineedit.Editor, history *lineedit.History) error {
	for {
		line, err := editor.ReadLine(s.prompt())
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err = line.Invalid; err == nil {
			s.noteHistoryError(history.Add(line.Text))
			err = s.execute(line.Context, line.Text)
		}
		switch {
		case errors.Is(err, errExit):
			editor.DropPaste() // the user's own shell would run it
			return nil
		case outputFailed(err):
			return err
		case err != nil:
			s.report(line.Text, err)
			if editor.DropPaste() {
				s.Console.Notef("the rest of the pasted text was not run")
			}
		}
	}
}

// outputFailed reports whether the shell's output cannot be written.
func outputFailed(err error) bool {
	var failed *fs.PathError
	return errors.As(err, &failed) && failed.Path == os.Stdout.Name()
}

// report prints the error of a line, and makes an open transaction fail.
func (s *session) report(line string, err error) {
	if command.ExitCode(err) == command.ExitUsage {
		err = command.Advise(err, "help")
	}
	s.Console.Notef("%s", command.Describe(err, "flotilla kv shell"))
	before := s.failed()
	if s.fail(line); s.failed() && !before {
		s.Console.Notef("the transaction has failed, and will write nothing; type rollback to continue")
	}
}

func (s *session) describeKeys() string {
	switch {
	case s.Txn || s.known == kind.Transactional:
		return "these keys are transactional"
	case otherhalf.Exists(s.keyspace):
		return "these are the raw keys of the keyspace, and --txn selects the transactional ones"
	case s.known == kind.Raw:
		return "these keys are raw"
	}
	return "this cluster is new: its first write makes it transactional"
}

func (s *session) prompt() string {
	name := "flotilla"
	if s.Flags.Keyspace != "" {
		name += ":" + command.AsTyped(s.Flags.Keyspace)
	}
	switch {
	case s.failed():
		return name + " (failed txn)> "
	case s.open != nil:
		return name + " (txn)> "
	}
	return name + "> "
}

func (s *session) openHistory() *lineedit.History {
	history := new(lineedit.History)
	if !s.NoHistory {
		dir, err := bulk.DefaultStateDir()
		if err == nil {
			err = history.Load(filepath.Join(dir, "shell-history"))
		}
		s.noteHistoryError(err)
	}
	return history
}

func (s *session) noteHistoryError(err error) {
	if err != nil {
		s.Console.Notef("the history will not be saved: %v. Try: XDG_STATE_HOME with a writable directory, or --no-history", err)
	}
}
