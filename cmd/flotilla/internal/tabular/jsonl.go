package tabular

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// jsonTable reads one object from each line.
type jsonTable struct {
	*scanner
	transcoded bool
	mapping    *mapping
	wholeRow   bool // the value has all fields

	object        []byte
	names, folded []string // of the last object; most files repeat them in every line
	values        [][]byte
	places        []int // for each column, its index in names, or absent

	ignored []string // the fields that no column has taken; at most one more than namedFields
}

// namedFields is how many ignored fields a remark names.
const namedFields = 20

var (
	jsonObject   = regexp.MustCompile(`^\s*\{\s*["}]`)
	jsonArray    = regexp.MustCompile(`^\s*\[\s*[\[\]{"]`)
	jsonIndented = regexp.MustCompile(`^\s*\{[ \t]*[\r\n]`)
)

func openJSON(s *scanner, sample []byte, m *mapping, o Options, layout *Layout) (*jsonTable, error) {
	switch {
	case jsonArray.Match(sample):
		return nil, &BadFile{Reason: "the file is a JSON array, but an import needs one object in each line", Try: "jq -c '.[]' FILE | flotilla kv import - (jq before 1.7 rounds large numbers)"}
	case jsonIndented.Match(sample):
		return nil, &BadFile{Reason: "the file's first object takes several lines, but an import needs one object in each line", Try: "jq -c . FILE | flotilla kv import - (jq before 1.7 rounds large numbers)"}
	case o.Separator != "" || len(o.Columns) > 0 || o.NoQuotes || o.Quotes || o.HeaderLine != 0:
		return nil, &BadFile{Reason: "the file has JSON lines, but --separator, --columns, --header-line, --quotes and --no-quotes are for CSV", Try: "drop them, or add --format csv"}
	}
	return &jsonTable{scanner: s, transcoded: layout.Encoding != utf8Name, mapping: m, wholeRow: o.ValueJSON}, nil
}

func (t *jsonTable) next(cells []cell) error {
	if err := t.nextLine(); err != nil {
		return err
	}
	t.object = bytes.Trim(t.text, " \t"+bom) // joined files have a mark in the middle
	if bad := t.split(); bad != nil {
		return bad
	}

	t.places = t.places[:0]
	for i, c := range t.mapping.columns {
		at, ok := c.find(t.names, t.folded), true
		if cells[i] = (cell{}); at >= 0 {
			cells[i], ok = jsonCell(t.values[at])
		}
		switch {
		case at == ambiguous:
			return &BadRow{Line: t.line, Name: c.name, Reason: "the object has this field twice: remove one"}
		case !ok:
			return &BadRow{Line: t.line, Name: c.name, Reason: "the string has half of a surrogate pair: write bytes that are not text in hex: notation"}
		}
		t.places = append(t.places, at)
	}

	if t.wholeRow {
		return nil
	}
	return t.checkIgnored()
}

// checkIgnored records the fields of the last object that are not imported, if they may be left out.
func (t *jsonTable) checkIgnored() error {
	for i, name := range t.names {
		if slices.Contains(t.places, i) {
			continue
		}
		if !t.mapping.mayIgnore(name, t.places) {
			return &BadRow{Line: t.line, Name: name, Reason: "the import would leave out this field: use " + unusedAdvice}
		}
		if name = command.Abridged(name); len(t.ignored) <= namedFields && !slices.Contains(t.ignored, name) {
			t.ignored = append(t.ignored, name)
		}
	}
	return nil
}

// split finds the names and values of the object.
func (t *jsonTable) split() *BadRow {
	if reason := damage(t.object, t.transcoded); reason != "" {
		return &BadRow{Line: t.line, Reason: reason}
	}
	if !json.Valid(t.object) {
		bad := &BadRow{Line: t.line, Reason: "this is not valid JSON: each line must be one whole object, with no comma after it"}
		if syntax := new(json.SyntaxError); errors.As(json.Unmarshal(t.object, new(struct{})), &syntax) {
			bad.Column = utf8.RuneCount(t.text[:bytes.Index(t.text, t.object)+int(syntax.Offset)])
		}
		return bad
	}
	if t.object[0] != '{' {
		return &BadRow{Line: t.line, Reason: `the line is not an object such as {"key":"a","value":"1"}`}
	}
	t.values = t.values[:0]
	for rest := t.object[1:]; len(bytes.TrimSpace(rest)) > 1; {
		var name, value []byte
		name, rest = cutJSON(rest)
		value, rest = cutJSON(rest)
		i := len(t.values)
		if i == MaxColumns {
			return &BadRow{Line: t.line, Reason: fmt.Sprintf("the object has more than %d fields: put each row into a line of its own", MaxColumns)}
		}
		if c, _ := jsonCell(name); i >= len(t.names) || t.names[i] != string(c.text) {
			t.names, t.folded = append(t.names[:i], string(c.text)), append(t.folded[:i], fold(string(c.text)))
		}
		t.values = append(t.values, value)
	}
	t.names, t.folded = t.names[:len(t.values)], t.folded[:len(t.values)]
	return nil
}

// cutJSON cuts the next name or value from the inside of a valid object, and drops the colon, comma
// or brace after it. Decoding into a map would be slower, and would hide a repeated name.
func cutJSON(text []byte) (value, rest []byte) {
	depth, quoted := 0, false
	for i := 0; ; i++ {
		switch b := text[i]; {
		case b == '\\':
			i++
		case b == '"':
			quoted = !quoted
		case quoted:
		case depth == 0 && (b == ':' || b == ',' || b == '}'):
			return bytes.TrimSpace(text[:i]), text[i+1:]
		case b == '{' || b == '[':
			depth++
		case b == '}' || b == ']':
			depth--
		}
	}
}

// jsonCell converts a valid value. Only a string is decoded, so a number keeps its digits. The result
// is false if decoding has replaced a character.
func jsonCell(value []byte) (cell, bool) {
	switch {
	case value[0] == 'n':
		return cell{kind: jsonNull}, true
	case value[0] == '{' || value[0] == '[':
		return cell{kind: jsonNested, text: value}, true
	case value[0] != '"':
		return cell{kind: jsonScalar, text: value}, true
	case !slices.Contains(value, '\\'):
		return cell{kind: jsonString, text: value[1 : len(value)-1]}, true
	}
	var s string
	_ = json.Unmarshal(value, &s) // it is a valid string
	text := []byte(s)
	replaced := bytes.Count(text, []byte(replacement))
	return cell{kind: jsonString, text: text},
		replaced == 0 || replaced <= bytes.Count(value, []byte(replacement))+bytes.Count(bytes.ToLower(value), []byte(`\ufffd`))
}

func (t *jsonTable) asJSON() ([]byte, error) { return t.object, nil }
