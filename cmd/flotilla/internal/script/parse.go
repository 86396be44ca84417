package script

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
)

// Read parses a whole script, so that a mistake in its last line prevents all writes.
func Read(in io.Reader) ([]Statement, error) {
	file, err := io.ReadAll(io.LimitReader(in, transaction.MaxBytes+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the script: %w", err)
	}
	tooLarge := command.Usage(errors.New("the script exceeds the limit of " + transaction.Limits("commands")))
	if len(file) > transaction.MaxBytes {
		return nil, tooLarge
	}
	var script []Statement
	commands := 0
	for lines := NewLines(bytes.NewReader(file)); ; {
		text, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return script, nil
		} else if err != nil {
			return nil, err
		}
		line, err := Split(text)
		if err == nil && len(line.Words) == 0 {
			continue
		}
		s := Statement{Line: lines.Number}
		if err == nil {
			err = s.Parse(line)
		}
		if err != nil {
			return nil, command.Usage(fmt.Errorf("line %d: %w", s.Line, err))
		}

		script = append(script, s)
		commands += s.Commands()
		if commands > transaction.MaxKeys {
			return nil, tooLarge
		}
	}
}

// Parse sets s to the command of a line.
func (s *Statement) Parse(line Line) error {
	s.Verb = line.Verb()
	form, known := verbs[s.Verb]
	switch {
	case s.Verb == "begin" || s.Verb == "commit":
		return fmt.Errorf("%s is not needed: the script is one transaction, which commits after the last line", s.Verb)
	case !known:
		return fmt.Errorf("%q is not a command of a transaction; those are %s",
			command.Abridged(line.Words[0]), strings.Join(Verbs(), ", "))
	}

	flags := pflag.NewFlagSet(s.Verb, pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	return s.parseArguments(parser{line, flags, form})
}

// parser reads the words of one line.
type parser struct {
	line  Line
	flags *pflag.FlagSet
	form
}

// parseFlags sets the flags that the verb has added.
func (p parser) parseFlags() error {
	err := p.flags.Parse(p.line.Arguments(p.flags))
	if errors.As(err, new(*pflag.NotExistError)) || errors.Is(err, pflag.ErrHelp) {
		var names []string
		p.flags.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		return fmt.Errorf("%w; inside a transaction, %s takes %s; quote a word that is no flag",
			err, p.line.Verb(), cmp.Or(strings.Join(names, ", "), "no flags"))
	}
	return err
}

// checkCount checks the number of the words that are no flags.
func (p parser) checkCount() error {
	switch n := p.flags.NArg(); {
	case n < p.least:
		return fmt.Errorf("too few words for %s %s; quote a word that is empty or begins with #", p.line.Verb(), p.usage)
	case n > p.most:
		return fmt.Errorf("too many words for %s %s; quote a word that has spaces", p.line.Verb(), p.usage)
	}
	return nil
}

// keyAndValues decodes the words that are no flags.
func (p parser) keyAndValues() ([][]byte, error) {
	if err := p.checkCount(); err != nil {
		return nil, err
	}
	args, err := command.ParseAll(p.flags.Args())
	if err == nil && len(args[0]) == 0 {
		return nil, errors.New("the key is empty")
	}
	return args, err
}
