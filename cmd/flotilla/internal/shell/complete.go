package shell

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/lineedit"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// Limits of one completion.
const (
	maxChoices        = 50
	completionTimeout = 2 * time.Second
)

// complete completes the last word of line.
func (s *session) complete(ctx context.Context, line string) lineedit.Completion {
	ctx, cancel := context.WithTimeout(ctx, min(completionTimeout, s.Flags.Timeout))
	defer cancel()
	return completeLine(line, func(scan client.Scan) (keys [][]byte, err error) {
		pairs, err := s.peek(ctx, scan)
		if err != nil {
			return nil, err
		}
		for p, err := range pairs {
			if err != nil {
				return nil, err
			}
			keys = append(keys, p.Key)
		}
		return keys, nil
	})
}

// peek scans the keys that the next command would see.
func (s *session) peek(ctx context.Context, scan client.Scan) (iter.Seq2[client.Pair, error], error) {
	if s.open != nil && !s.failed() {
		return s.open.keys.Attempt.Tx.Range(ctx, scan), nil
	}
	transactional, err := s.transactional(ctx)
	if transactional {
		return s.Client.Internal().Peek(ctx, scan), nil
	}
	return func(yield func(client.Pair, error) bool) {
		s.Client.RangeTTL(ctx, scan)(func(p client.PairTTL, err error) bool { return yield(p.Pair, err) })
	}, err
}

// scanKeys returns the keys that a scan selects.
type scanKeys func(client.Scan) ([][]byte, error)

func completeLine(line string, scan scanKeys) lineedit.Completion {
	words, start := script.SplitOpen(line)
	switch last := len(words) - 1; {
	case last == 0:
		typed := strings.ToLower(words[0])
		return choose(line[:start], []byte(typed), verbsWith(typed))
	case last > 0 && script.EndsInKey(words):
		typed, err := command.ParseBytes(words[last])
		if err != nil {
			break
		}
		keys, err := keysWith(typed, scan)
		if err != nil {
			return lineedit.Completion{Remark: "cannot list the keys: " + err.Error()}
		}
		return choose(line[:start], typed, keys)
	}
	return lineedit.Completion{}
}

func verbsWith(prefix string) (verbs [][]byte) {
	for _, verb := range allVerbs {
		if strings.HasPrefix(verb, prefix) {
			verbs = append(verbs, []byte(verb))
		}
	}
	slices.SortFunc(verbs, bytes.Compare)
	return verbs
}

// keysWith returns the first keys that have a prefix, and the last one. What these have in common,
// all have in common.
func keysWith(prefix []byte, scan scanKeys) ([][]byte, error) {
	s := client.Scan{From: prefix, To: base.PrefixEnd(prefix), Limit: maxChoices + 1, KeyOnly: true}
	keys, err := scan(s)
	if err != nil || len(keys) <= maxChoices {
		return keys, err
	}
	s.Reverse, s.Limit = true, 1
	last, err := scan(s)
	return append(keys, last...), err
}

// choose extends the word after head as far as the sorted matches agree, or else lists them.
func choose(head string, typed []byte, matches [][]byte) (c lineedit.Completion) {
	switch len(matches) {
	case 0:
		return c
	case 1:
		return lineedit.Completion{Line: head + script.TypedWord(matches[0]) + " "}
	}
	if common := commonPrefix(matches[0], matches[len(matches)-1]); len(common) > len(typed) {
		return lineedit.Completion{Line: head + script.OpenWord(common)}
	}
	if len(matches) > maxChoices {
		matches, c.Remark = matches[:maxChoices], "more keys follow; type more of the key"
	}
	for _, match := range matches {
		c.Choices = append(c.Choices, script.TypedWord(match))
	}
	return c
}

// commonPrefix does not end inside a character of text.
func commonPrefix(a, b []byte) []byte {
	n := 0
	for n < len(a) {
		_, size := utf8.DecodeRune(a[n:])
		if !bytes.HasPrefix(b[n:], a[n:n+size]) {
			break
		}
		n += size
	}
	return a[:n]
}
