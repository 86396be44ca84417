package setup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/textfile"
)

// key names a value in a TOML file. Both parts are quoted where TOML requires it.
type key struct{ table, name string }

var bareKey = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func (k key) String() string { return strings.TrimPrefix(k.table+"."+k.name, ".") }

// child returns a key in the table that k names.
func (k key) child(name string) key {
	if !bareKey.MatchString(name) {
		name = strconv.Quote(name)
	}
	return key{k.String(), name}
}

// flatten returns all values of a decoded file that are not tables.
func flatten(file map[string]any) map[key]any {
	all := make(map[key]any)

	var visit func(key, map[string]any)
	visit = func(parent key, table map[string]any) {
		for name, value := range table {
			if inner, isTable := value.(map[string]any); isTable {
				visit(parent.child(name), inner)
			} else {
				all[parent.child(name)] = value
			}
		}
	}
	visit(key{}, file)
	return all
}

func readValues(path string) (map[key]any, error) {
	var file map[string]any
	err := textfile.ReadTOML(path, &file)
	return flatten(file), err
}

// document is the text of a valid TOML file. Users edit these files too, so a change keeps all
// other lines and comments.
type document []byte

// place is where a document defines a table or a value.
type place struct {
	isHeader           bool
	nameStart, nameEnd int // the last part of the key
	end                int // of the value
}

func (d document) places() map[string]place {
	places := make(map[string]place)

	var visit func(key, *unstable.Node) key
	visit = func(k key, n *unstable.Node) key {
		p := place{isHeader: n.Kind != unstable.KeyValue, end: int(n.Raw.Offset + n.Raw.Length)}
		for parts := n.Key(); parts.Next(); {
			part := parts.Node()
			k = k.child(string(part.Data))
			p.nameStart, p.nameEnd = int(part.Raw.Offset), int(part.Raw.Offset+part.Raw.Length)
		}
		places[k.String()] = p

		if !p.isHeader && n.Value().Kind == unstable.InlineTable {
			for inner := n.Value().Children(); inner.Next(); {
				visit(k, inner.Node())
			}
		}
		return k
	}

	var parser unstable.Parser
	var table key
	for parser.Reset(d); parser.NextExpression(); {
		if n := parser.Expression(); n.Kind == unstable.KeyValue {
			visit(table, n)
		} else {
			table = visit(key{}, n)
		}
	}
	return places
}

// set gives a key a value, which is already encoded. Only the files of the templates can get new
// keys in a table, because they define none with dotted keys.
func (d document) set(k key, value string) document {
	places, line := d.places(), k.name+" = "+value
	if own, found := places[k.String()]; found {
		return d.replace(own.nameStart, own.end, line)
	}

	switch table, found := places[k.table]; {
	case k.table == "":
		first := len(d)
		for _, p := range places {
			first = min(first, p.nameStart)
		}
		at := bytes.LastIndexByte(d[:first], '\n') + 1
		return d.replace(at, at, line+"\n")
	case !found:
		return fmt.Appendf(d, "\n[%s]\n%s\n", k.table, line)
	case table.isHeader:
		at := table.nameEnd + len("]\n")
		return d.replace(at, at, line+"\n")
	default:
		at := table.end - len(" }")
		return d.replace(at, at, ", "+line)
	}
}

// rename changes the name of a key that the document has.
func (d document) rename(k key, name string) document {
	p := d.places()[k.String()]
	return d.replace(p.nameStart, p.nameEnd, name)
}

// remove deletes the line of a key that the document has.
func (d document) remove(k key) document {
	p := d.places()[k.String()]
	rest, _, _ := bytes.Cut(d[p.end:], []byte("\n"))
	return d.replace(bytes.LastIndexByte(d[:p.nameStart], '\n')+1, min(p.end+len(rest)+1, len(d)), "")
}

func (d document) replace(start, end int, text string) document {
	return slices.Concat(d[:start], document(text), d[end:])
}

// editFile replaces a text file, and keeps its permissions and any link to it. The result is UTF-8.
func editFile(path string, edit func(text []byte) ([]byte, error)) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}
	file, err := os.ReadFile(target)
	if err != nil {
		return err
	}

	text, line, err := textfile.Decode(file)
	if err != nil {
		return usage("%s:%d: %v", path, line, err)
	}
	if text, err = edit(text); err != nil {
		return err
	}
	return atomicfile.Write(target, text, info.Mode().Perm())
}

// setInFile gives a key of a valid TOML file a value.
func setInFile(path string, k key, value any) error {
	return editFile(path, func(text []byte) ([]byte, error) {
		encoded, err := tomlValue(value)
		return document(text).set(k, encoded), err
	})
}
