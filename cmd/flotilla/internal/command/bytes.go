package command

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// notations are the prefixes of keys and values on the command line.
var notations = map[string]func(string) ([]byte, error){
	"text:": func(s string) ([]byte, error) { return []byte(s), nil },
	"hex:":  hex.DecodeString,
	"b64:":  base64.StdEncoding.DecodeString,
	"esc:": func(s string) ([]byte, error) {
		text, err := strconv.Unquote(`"` + strings.ReplaceAll(s, `"`, `\"`) + `"`)
		return []byte(text), err
	},
}

// ParseAll decodes each argument with ParseBytes.
func ParseAll(args []string) ([][]byte, error) {
	parsed := make([][]byte, len(args))
	for i, arg := range args {
		var err error
		if parsed[i], err = ParseBytes(arg); err != nil {
			return nil, err
		}
	}
	return parsed, nil
}

// ParseKeys is like ParseAll but rejects the empty key, which cannot hold a value.
func ParseKeys(args ...string) ([][]byte, error) {
	keys, err := ParseAll(args)
	for i, key := range keys {
		if err == nil && len(key) == 0 {
			err = Usage(fmt.Errorf("key %q is empty", args[i]))
		}
	}
	return keys, err
}

// ParseBytes decodes an argument. An empty argument yields an empty slice, not nil.
func ParseBytes(arg string) ([]byte, error) {
	prefix, rest := Notation(arg)
	if prefix == "" {
		return []byte(arg), nil
	}
	b, err := notations[prefix](rest)
	if err != nil {
		return nil, Usage(fmt.Errorf("%q is not %s notation: %w", Abridged(arg), strings.TrimSuffix(prefix, ":"), err))
	}
	return append([]byte{}, b...), nil
}

// Notation splits an argument into the prefix of its notation, if it has one, and the rest.
func Notation(arg string) (prefix, rest string) {
	if i := strings.IndexByte(arg, ':'); i > 0 {
		if _, known := notations[arg[:i+1]]; known {
			return arg[:i+1], arg[i+1:]
		}
	}
	return "", arg
}

// Printable returns b in a notation that ParseBytes accepts, unchanged if it is plain text.
func Printable(b []byte) string {
	text := string(b)
	if !PlainText(text) {
		return "hex:" + hex.EncodeToString(b)
	}
	return Literal(text)
}

// Literal returns the argument that stands for text, even if that begins like a notation.
func Literal(text string) string {
	if prefix, _ := Notation(text); prefix != "" {
		return "text:" + text
	}
	return text
}

// AsTyped returns an argument for a message, unchanged unless it would disturb a terminal.
func AsTyped(arg string) string {
	if PlainText(arg) {
		return arg
	}
	return Printable([]byte(arg))
}

// ShellWord returns b as an argument that a user can paste into a shell.
func ShellWord(b []byte) string {
	text := Printable(b)
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/:._-", r)
	}
	if strings.ContainsFunc(text, special) || strings.HasPrefix(text, "-") {
		return "hex:" + hex.EncodeToString(b)
	}
	return text
}

// Abridged shortens text for a table or a message.
func Abridged(text string) string {
	const most = 64
	if utf8.RuneCountInString(text) <= most {
		return text
	}
	return fmt.Sprintf("%.*s…", most-1, text)
}

// PlainText reports whether s is valid UTF-8 and has only printable characters.
func PlainText(s string) bool {
	if !utf8.ValidString(s) {
		return false
	}
	for _, r := range s {
		if !unicode.IsPrint(r) {
			return false
		}
	}
	return true
}

// Pair is a key and its value in JSON, in the notation of the command line.
type Pair struct {
	Key   string  `json:"key"`
	Value *string `json:"value,omitempty"`
	TTL   float64 `json:"ttl_seconds,omitempty"`

	Deadline string `json:"deadline,omitempty"` // only of a transactional key
}
