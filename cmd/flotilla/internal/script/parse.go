package script

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
)

// Statement is one command of a script.
type Statement struct {
	Line  int
	Verb  string
	args  [2][]byte // a key and a value, or the bounds of a scan
	limit int       // of a scan
}

// Size returns the number of bytes in the keys and values of s.
func (s Statement) Size() int { return len(s.args[0]) + len(s.args[1]) }

// Writes reports whether s changes a key.
func (s Statement) Writes() bool { return s.Verb == "put" || s.Verb == "rm" }

// verbs holds the arguments of each command.
var verbs = map[string]struct {
	usage       string
	least, most int
}{
	"get":    {"KEY", 1, 1},
	"put":    {"KEY VALUE", 2, 2},
	"rm":     {"KEY", 1, 1},
	"scan":   {"[FROM [TO [LIMIT]]]", 0, 3},
	"expect": {"KEY VALUE", 2, 2},
	"absent": {"KEY", 1, 1},
}

// Verbs returns the names of the commands.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

// IsKey reports whether argument n of a command, counted from 1, is a key.
func IsKey(verb string, n int) bool {
	_, known := verbs[verb]
	return known && n == 1 || verb == "scan" && n == 2
}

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
	for lines := NewLines(bytes.NewReader(file)); ; {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return script, nil
		} else if err != nil {
			return nil, err
		}
		words, err := Split(line)
		if err == nil && len(words) == 0 {
			continue
		}
		s := Statement{Line: lines.Number}
		if err == nil {
			err = s.Parse(words)
		}
		if err != nil {
			return nil, command.Usage(fmt.Errorf("line %d: %w", s.Line, err))
		}
		if script = append(script, s); len(script) > transaction.MaxKeys {
			return nil, tooLarge
		}
	}
}

// Parse sets s to the command that consists of words, of which there is at least one.
func (s *Statement) Parse(words []string) (err error) {
	s.Verb = strings.ToLower(words[0])
	form, known := verbs[s.Verb]
	args := words[1:]
	switch {
	case s.Verb == "begin" || s.Verb == "commit":
		return fmt.Errorf("%s is not needed: the script is one transaction, which commits after the last line", s.Verb)
	case !known:
		return fmt.Errorf("%q is not get, put, rm, scan, expect or absent", command.Abridged(words[0]))
	case len(args) < form.least:
		return fmt.Errorf("too few words for %s %s; quote a word that is empty or begins with #", s.Verb, form.usage)
	case len(args) > form.most:
		return fmt.Errorf("too many words for %s %s; quote a word that has spaces", s.Verb, form.usage)
	case len(args) == 3:
		if s.limit, err = strconv.Atoi(args[2]); err != nil || s.limit < 0 {
			return fmt.Errorf("the limit %q is not a number of keys", command.Abridged(args[2]))
		}
		args = args[:2]
	}
	parsed, err := command.ParseAll(args)
	copy(s.args[:], parsed)
	if err == nil && s.Verb != "scan" && len(s.args[0]) == 0 {
		return errors.New("the key is empty")
	}
	return err
}
