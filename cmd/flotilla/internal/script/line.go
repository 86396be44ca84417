package script

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Line is a command that has been divided into words. Its methods need at least one word.
type Line struct {
	Words []string
	flags []bool // for each word: it looks like a flag, and has no quotes
}

var aliases = map[string]string{"set": "put", "del": "rm", "ls": "scan"}

// Verb returns the usual name of the line's command.
func (l Line) Verb() string {
	verb := strings.ToLower(l.Words[0])
	return cmp.Or(aliases[verb], verb)
}

func looksLikeFlag(word string) bool {
	if name, long := strings.CutPrefix(word, "--"); long {
		return name == "" || unicode.IsLetter(rune(name[0]))
	}
	return slices.Contains([]string{"-h", "-o", "-ojson", "-otable", "-o=json", "-o=table"}, word)
}

// Basic reports whether the line is a simple read, write or condition without flags.
//
// A command that has only the words that it needs takes all of them as keys and values. So put k --x
// stores --x, and any line of output is valid after put. A scan needs no words, so it cannot follow
// that rule.
func (l Line) Basic() bool {
	switch verb := l.Verb(); verb {
	case "expect", "absent":
		return true
	case "get", "put", "rm":
		return len(l.Words) <= 1+verbs[verb].least
	case "scan":
		return len(l.FlagNames()) == 0
	}
	return false
}

// FlagNames returns the names of the words that look like flags, even in a basic line.
func (l Line) FlagNames() (names []string) {
	for i, word := range l.Words {
		if l.flags[i] && word != "--" {
			name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
			names = append(names, name)
		}
	}
	return names
}

// Arguments returns the words after the verb, arranged for flags.Parse.
func (l Line) Arguments(flags *pflag.FlagSet) []string {
	basic := l.Basic()
	return command.FlagsFirst(flags, l.Words[1:], func(i int) bool { return !basic && l.flags[i+1] })
}
