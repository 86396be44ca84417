package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// The formats.
const (
	CSV       = "csv"
	JSONLines = "jsonl"
)

// The columns that a [Writer] writes, and the one in which flotilla kv scan prints a time to live.
const (
	keyColumn     = "key"
	valueColumn   = "value"
	expiresColumn = "expires"
	ttlColumn     = "ttl_seconds"
)

// Options are the user's choices, named like the flags of flotilla kv import. The zero value reads
// what a [Writer] writes.
type Options struct {
	Format    string   // "" means to detect it, as for the next two
	Encoding  string   // one of [Encodings]
	Separator string   // one character, or "tab"
	Columns   []string // the names of the columns, if the file has no header
	NoQuotes  bool     // a quote is text like any other

	// These settle doubts, which are errors otherwise.
	Quotes      bool   // quotes enclose cells, even where they may be text
	HeaderLine  int    // the rows above this line are no data
	DecimalMark string // "." or ",", for a duration such as 86.400

	Key       string // a template such as "user:{id}"
	Value     string // the name of a column
	ValueJSON bool   // the value is the whole row
	Literal   bool   // no cell is in a notation, or was damaged by a spreadsheet
	NoExpiry  bool   // the columns of expiry are ignored

	TTL time.Duration // of the rows that have no expiry of their own
}

// normalize checks the options, and replaces other spellings.
func (o *Options) normalize() error {
	o.Encoding = strings.ToLower(o.Encoding)
	if o.Separator == "tab" || o.Separator == `\t` {
		o.Separator = "\t"
	}
	if _, known := encodings[o.Encoding]; !known && o.Encoding != "" {
		return fmt.Errorf("--encoding %q is not one of %s", o.Encoding, Encodings())
	}
	switch {
	case o.Separator != "" && (len(o.Separator) > 1 || !canSeparate(o.Separator[0])):
		return fmt.Errorf("--separator %q is not tab or one punctuation mark, such as ';'", o.Separator)
	case o.TTL < 0 || o.TTL > longestTTL*time.Second:
		return errors.New("--ttl is negative or longer than 100 years: give a duration such as 1h")
	case o.Quotes && o.NoQuotes:
		return errors.New("give either --quotes or --no-quotes")
	case o.HeaderLine < 0 || o.HeaderLine > 0 && len(o.Columns) > 0:
		return errors.New("--header-line needs the number of a line, and cannot be combined with --columns")
	case o.DecimalMark != "" && o.DecimalMark != "." && o.DecimalMark != ",":
		return fmt.Errorf("--decimal-mark %q is not . or ,", o.DecimalMark)
	case o.Value != "" && o.ValueJSON:
		return errors.New("give either --value or --value-json")
	}
	return CheckFormat(o.Format)
}

// CheckFormat returns an error unless a format is known or empty.
func CheckFormat(format string) error {
	if format != "" && format != CSV && format != JSONLines {
		return fmt.Errorf("--format %q is not %s or %s", format, CSV, JSONLines)
	}
	return nil
}

func canSeparate(b byte) bool { return strings.IndexByte("\t!#$%&*+,/:;=@^|~", b) >= 0 }

// mapping says how the cells of a row become a key, a value and an expiry time.
type mapping struct {
	columns []column
	key     []keyPart

	// Indexes of columns, or -1. Without a column for it, the value is the whole row.
	value, expires, ttl int

	chosen bool // the user has named the columns to import, so the others are not needed
}

// column is a column, or a field of JSON, that a mapping uses.
type column struct {
	name     string
	folded   string
	optional bool
	notation bool // its cells may begin with text:, hex:, b64: or esc:
}

// keyPart is text of the template, followed by a column unless that is -1.
type keyPart struct {
	text   string
	column int
}

func newMapping(o Options) (*mapping, error) {
	m := &mapping{value: -1, expires: -1, ttl: -1}
	m.chosen = o.Value != "" || o.ValueJSON || len(o.Columns) > 0
	if err := m.parseKey(cmp.Or(o.Key, "{"+keyColumn+"}")); err != nil {
		return nil, fmt.Errorf("--key %q: %w", o.Key, err)
	}
	if !o.ValueJSON {
		m.value = m.use(cmp.Or(o.Value, valueColumn), false)
	}
	// In other tables, a column "expires" is about something else, such as a contract.
	if m.value >= 0 && m.columns[m.value].folded == valueColumn && !o.NoExpiry {
		m.expires, m.ttl = m.use(expiresColumn, true), m.use(ttlColumn, true)
	}
	for i, c := range m.columns {
		m.columns[i].notation = !o.Literal && (c.folded == keyColumn || c.folded == valueColumn)
	}
	return m, nil
}

// mayIgnore reports whether a column that the mapping does not use may be left out. places has
// the index of each column of the mapping in the row, or absent.
func (m *mapping) mayIgnore(name string, places []int) bool {
	switch fold(name) {
	case expiresColumn, fold(ttlColumn): // they are unused only with --no-expiry
		return true
	case "deadline": // flotilla kv scan prints it beside each TTL
		return m.chosen || m.ttl < 0 || places[m.ttl] != absent
	}
	return m.chosen
}

const unusedAdvice = "--value value to import only that column, or --value-json to store the whole row"

// use returns the index of a column, which it adds if it is new.
func (m *mapping) use(name string, optional bool) int {
	name = trimName(name)
	if i := slices.IndexFunc(m.columns, func(c column) bool { return c.name == name }); i >= 0 {
		return i
	}
	m.columns = append(m.columns, column{name: name, folded: fold(name), optional: optional})
	return len(m.columns) - 1
}

func (m *mapping) parseKey(template string) error {
	text := ""
	for rest := template; rest != ""; {
		switch {
		case strings.HasPrefix(rest, "{{"), strings.HasPrefix(rest, "}}"):
			text, rest = text+rest[:1], rest[2:]
		case rest[0] == '{' || rest[0] == '}':
			name, after, closed := strings.Cut(rest[1:], "}")
			if rest[0] == '}' || !closed || fold(name) == "" {
				return errors.New("write a column as {name}, and a brace itself as {{ or }}")
			}
			m.key = append(m.key, keyPart{text, m.use(name, false)})
			text, rest = "", after
		default:
			text, rest = text+rest[:1], rest[1:]
		}
	}
	if len(m.key) == 0 {
		return errors.New("it has no column, so all rows would get the same key: put the column in braces, as in 'user:{id}'")
	}
	m.key = append(m.key, keyPart{text, -1})
	return nil
}

// The results of [column.find] other than an index.
const (
	absent    = -1
	ambiguous = -2
)

// find returns the index of the column among names. An exact match wins over a loose one.
func (c column) find(names, folded []string) int {
	if i := only(names, c.name); i != absent {
		return i
	}
	return only(folded, c.folded)
}

func only(names []string, name string) int {
	i := slices.Index(names, name)
	if i >= 0 && slices.Contains(names[i+1:], name) {
		return ambiguous
	}
	return i
}

func invisible(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

func trimName(name string) string { return strings.TrimFunc(name, invisible) }

// fold returns the same text for names such as "User ID" and "user_id".
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if invisible(r) || r == '_' || r == '-' {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

func foldAll(names []string) []string {
	folded := make([]string, len(names))
	for i, name := range names {
		folded[i] = fold(name)
	}
	return folded
}
