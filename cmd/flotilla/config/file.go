package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/flotillakv/flotilla/internal/textfile"
)

// file applies a TOML file. It decodes into a map first, so that it can report every error with its line.
func (a *application) file(path string) {
	text, err := os.ReadFile(path)
	if err != nil {
		a.refuse(path, plain(err))
		return
	}
	text, line, err := textfile.Decode(text)
	if err != nil {
		a.refuse(fmt.Sprintf("%s:%d", path, line), err.Error())
		return
	}
	values := make(map[string]any)
	var broken *toml.DecodeError
	if err := toml.Unmarshal(text, &values); errors.As(err, &broken) {
		line, column := broken.Position()
		what := strings.TrimPrefix(broken.Error(), "toml: ")
		if char := charAt(text, line, column); char > unicode.MaxASCII {
			what = fmt.Sprintf("%q (%U) is not allowed here: use an ASCII space or quote, or put it in quotes", char, char)
		} else if strings.Contains(what, "escape") {
			what += "; " + backslashAdvice
		}
		a.refuse(fmt.Sprintf("%s:%d", path, line), what)
		return
	} else if err != nil {
		a.refuse(path, strings.TrimPrefix(err.Error(), "toml: "))
		return
	}
	a.read = true
	f := file{application: a, name: path, lines: linesOf(text)}
	f.section("", values)
	slices.SortStableFunc(f.wrong, func(x, y finding) int { return x.line - y.line })
	for _, w := range f.wrong {
		a.errs = append(a.errs, &Error{Where: fmt.Sprintf("%s:%d", path, w.line), Key: w.key, What: w.what, Unknown: w.unknown})
	}
}

type file struct {
	*application
	name  string
	lines map[string]int
	wrong []finding
}

type finding struct {
	line    int
	key     string
	what    string
	unknown bool
}

// section sets the keys of a table; prefix is its path and a dot, or nothing.
func (f *file) section(prefix string, values map[string]any) {
	for _, name := range sortedKeys(values) {
		path, value := prefix+name, values[name]
		field, known := f.keys[path]
		table, isTable := value.(map[string]any)
		var err error
		switch {
		case known:
			err = setValue(field, value)
		case !f.keys.isSection(path):
			f.wrong = append(f.wrong, finding{f.line(path), path, unknownText(path, f.keys), true})
			continue
		case isTable:
			f.section(path+".", table)
		default:
			err = errors.New("is a section, not a key")
		}
		if err != nil {
			f.wrong = append(f.wrong, finding{f.line(path), path, path + ": " + err.Error(), false})
		}
		f.places[path] = fmt.Sprintf("%s:%d", f.name, f.line(path))
	}
}

// line returns the line of a key, or of the inline table that contains it.
func (f *file) line(path string) int {
	for {
		if line, ok := f.lines[path]; ok {
			return line
		}
		i := strings.LastIndexByte(path, '.')
		if i < 0 {
			return 1
		}
		path = path[:i]
	}
}

// linesOf returns the line of each key and section of a valid file.
func linesOf(text []byte) map[string]int {
	lines := make(map[string]int)
	p := unstable.Parser{}
	p.Reset(text)
	section := ""
	for p.NextExpression() {
		e := p.Expression()
		path, line := "", 0
		for i := e.Key(); i.Next(); {
			if line == 0 {
				line = p.Shape(i.Node().Raw).Start.Line
			}
			path += string(i.Node().Data) + "."
		}
		if e.Kind == unstable.KeyValue {
			path = section + path
		} else {
			section = path
		}
		path = strings.TrimSuffix(path, ".")
		if _, seen := lines[path]; !seen {
			lines[path] = line
		}
	}
	return lines
}

// plain returns an error's message without the path, which the place already names.
func plain(err error) string {
	var p *os.PathError
	if errors.As(err, &p) {
		return p.Err.Error()
	}
	return err.Error()
}
