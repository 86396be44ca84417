package script

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

const (
	blanks      = " \t"
	curlyQuotes = "“”„‘’" // word processors put them in the place of quotes
	maxWords    = 1000
)

// Split divides a line into words, without quotes and without a comment. Quotes and # are special
// only at the start of a word.
func Split(text string) (Line, error) {
	var line Line
	for {
		text = strings.TrimLeft(text, blanks)
		if text == "" || text[0] == '#' {
			return line, nil
		}
		if len(line.Words) == maxWords {
			return Line{}, fmt.Errorf("the line has more than %d words; quote a word that has spaces", maxWords)
		}

		word, rest, err := cutWord(text)
		if err != nil {
			return Line{}, err
		}
		line.Words = append(line.Words, word)
		line.flags = append(line.flags, text[0] == '-' && looksLikeFlag(word))
		text = rest
	}
}

func cutWord(line string) (word, rest string, err error) {
	if line[0] == '"' || line[0] == '\'' {
		return cutQuotedWord(line)
	}
	return cutBareWord(line)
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

// Word returns b as one word of a script.
func Word(b []byte) string {
	text := command.Printable(b)
	first, _ := utf8.DecodeRuneInString(text)
	if text == "" || strings.Contains(text, " ") || strings.ContainsRune(`"'#`+curlyQuotes, first) {
		return strconv.Quote(text)
	}
	return text
}

// TypedWord is like Word for a line that a user edits. Text stays text, and is never taken for a flag.
func TypedWord(b []byte) string {
	if needsEscapes(b) || looksLikeFlag(string(b)) && command.IsText(b) {
		return strconv.Quote(command.Literal(string(b)))
	}
	return Word(b)
}

// needsEscapes reports whether b is text that Word prints in hexadecimal.
func needsEscapes(b []byte) bool { return command.IsText(b) && !command.PlainText(string(b)) }

// OpenWord is like TypedWord for the beginning of a word: it leaves a quote open.
func OpenWord(b []byte) string {
	word := TypedWord(b)
	if word[0] == '"' {
		return word[:len(word)-1]
	}
	return word
}

// SplitOpen is like Split for a line that is still being typed. Its last word begins at start, and may
// be empty or have an open quote. There are no words if the line is invalid or ends in a comment.
func SplitOpen(line string) (words []string, start int) {
	for rest := line; len(words) < maxWords; {
		rest = strings.TrimLeft(rest, blanks)
		if start = len(line) - len(rest); rest == "" {
			return append(words, ""), start
		}
		word, after, err := cutWord(rest)
		if err != nil {
			word, after, err = cutWord(rest + rest[:1]) // close the quote
		}
		if err != nil || rest[0] == '#' {
			break
		}
		if words, rest = append(words, word), after; rest == "" {
			return words, start
		}
	}
	return nil, 0
}
