package data

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// statement is one command of a script for txn run.
type statement struct {
	line  int
	verb  string
	args  [2][]byte // a key and a value, or the bounds of a scan
	limit int       // of a scan
}

func (s statement) writes() bool { return s.verb == "put" || s.verb == "rm" }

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

const (
	blanks      = " \t"
	curlyQuotes = "“”„‘’" // word processors put them in the place of quotes
	maxWords    = 5       // more than any command has
)

// readScript parses a whole script, so that a mistake in its last line prevents all writes.
func readScript(in io.Reader) ([]statement, error) {
	file, err := io.ReadAll(io.LimitReader(in, maxTxnBytes+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the script: %w", err)
	}
	tooLarge := command.Usage(errors.New("the script exceeds the limit of " + txnLimits("commands")))
	if len(file) > maxTxnBytes {
		return nil, tooLarge
	}
	text, n, err := config.Decode(file)
	if err != nil {
		return nil, command.Usage(fmt.Errorf("line %d %w", n, err))
	}
	var script []statement
	for line := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))) {
		n++
		// Joined files have byte order marks between them.
		words, err := splitWords(strings.TrimPrefix(strings.TrimSuffix(line, "\n"), "\ufeff"))
		if err == nil && len(words) == 0 {
			continue
		}
		s := statement{line: n}
		if err == nil {
			err = s.parse(words)
		}
		if err != nil {
			return nil, command.Usage(fmt.Errorf("line %d: %w", n, err))
		}
		if script = append(script, s); len(script) > maxTxnKeys {
			return nil, tooLarge
		}
	}
	return script, nil
}

func (s *statement) parse(words []string) (err error) {
	s.verb = strings.ToLower(words[0])
	form, known := verbs[s.verb]
	args := words[1:]
	switch {
	case s.verb == "begin" || s.verb == "commit":
		return fmt.Errorf("%s is not needed: the script is one transaction, which commits after the last line", s.verb)
	case !known:
		return fmt.Errorf("%q is not get, put, rm, scan, expect or absent", command.Abridged(words[0]))
	case len(args) < form.least:
		return fmt.Errorf("too few words for %s %s; quote a word that is empty or begins with #", s.verb, form.usage)
	case len(args) > form.most:
		return fmt.Errorf("too many words for %s %s; quote a word that has spaces", s.verb, form.usage)
	case len(args) == 3:
		if s.limit, err = strconv.Atoi(args[2]); err != nil || s.limit < 0 {
			return fmt.Errorf("the limit %q is not a number of keys", command.Abridged(args[2]))
		}
		args = args[:2]
	}
	parsed, err := command.ParseAll(args)
	copy(s.args[:], parsed)
	if err == nil && s.verb != "scan" && len(s.args[0]) == 0 {
		return errors.New("the key is empty")
	}
	return err
}

// splitWords returns the words of a line, without quotes and without a comment. Quotes and # are
// special only at the start of a word.
func splitWords(line string) (words []string, err error) {
	for len(words) < maxWords {
		if line = strings.TrimLeft(line, blanks); line == "" || line[0] == '#' {
			break
		}
		cut := cutBareWord
		if line[0] == '"' || line[0] == '\'' {
			cut = cutQuotedWord
		}
		var word string
		if word, line, err = cut(line); err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	return words, nil
}

func cutBareWord(line string) (word, rest string, err error) {
	word = line
	if i := strings.IndexAny(line, blanks); i >= 0 {
		word, rest = line[:i], line[i:]
	}
	for i, r := range word {
		switch {
		case !unicode.IsPrint(r):
			return "", "", fmt.Errorf("the invisible character %U is outside quotes: remove it, or quote the word", r)
		case i == 0 && strings.ContainsRune(curlyQuotes, r):
			return "", "", fmt.Errorf("a word begins with %c: use straight quotes", r)
		}
	}
	return word, rest, nil
}

func cutQuotedWord(line string) (word, rest string, err error) {
	closed := false
	if line[0] == '\'' {
		if word, rest, closed = strings.Cut(line[1:], "'"); !closed {
			return "", "", errors.New("a single quote is not closed")
		}
	} else {
		quoted, err := strconv.QuotedPrefix(line)
		if err != nil {
			return "", "", errors.New(`a double quote is not closed, or holds an unknown escape; write a backslash as \\`)
		}
		word, _ = strconv.Unquote(quoted) // QuotedPrefix has validated it
		rest = line[len(quoted):]
	}
	if rest != "" && strings.IndexByte(blanks, rest[0]) < 0 {
		return "", "", errors.New("a space must follow a closing quote")
	}
	return word, rest, nil
}

// scriptWord returns b as one word of a script.
func scriptWord(b []byte) string {
	text := command.Printable(b)
	first, _ := utf8.DecodeRuneInString(text)
	if text == "" || strings.Contains(text, " ") || strings.ContainsRune(`"'#`+curlyQuotes, first) {
		return strconv.Quote(text)
	}
	return text
}
