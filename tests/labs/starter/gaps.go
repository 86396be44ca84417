package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// withGaps returns what a student gets of a solution's file, which may be nothing.
func withGaps(name string, code []byte, solved solvedCode) ([]byte, error) {
	file, declarations, err := parseSolution(name, code)
	if err != nil {
		return nil, err
	}
	text := func(from, to token.Pos) []byte { return code[from-file.FileStart : to-file.FileStart] }

	var body []byte
	for _, d := range declarations {
		if content, ok := d.replacement(solved); ok {
			body = fmt.Appendf(body, "\n%s{\n%s\n}\n", text(d.start, d.hole.Pos()), content)
		} else if d.verb == "given" || solved.has(d) {
			body = fmt.Appendf(body, "\n%s\n", text(d.start, d.End()))
		}
	}
	if body == nil && file.Doc == nil {
		return nil, nil
	}

	head := fmt.Appendf(nil, "%s\n", text(file.FileStart, file.Name.End()))
	body = directive.ReplaceAll(body, nil)
	kept, err := parser.ParseFile(token.NewFileSet(), name, slices.Concat(head, body), 0)
	if err != nil {
		return nil, err
	}
	return format.Source(slices.Concat(head, importsFor(kept, file.Imports), body))
}

// replacement returns what a student gets between the braces of a gap, unless that is the solution.
func (d declaration) replacement(solved solvedCode) (content string, ok bool) {
	if d.verb != "gap" {
		return "", false
	}
	if solved.has(d) {
		return d.standalone, d.standalone != ""
	}

	todo := judge.GapPanic + d.step + ": "
	f, isFunction := d.Decl.(*ast.FuncDecl)
	if !isFunction {
		return "// " + todo + "add your fields.", true
	}
	name := f.Name.Name
	if f.Recv != nil {
		name = strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + name
	}
	if d.placeholder != "" && solved.uses[f.Name.Name] {
		return fmt.Sprintf("// %swrite %s in place of this line. The solved parts already call it.\n%s", todo, name, d.placeholder), true
	}
	return fmt.Sprintf("panic(%q)", todo+"write "+name), true
}

var majorVersion = regexp.MustCompile(`/v\d+$`)

// importsFor returns a declaration of those imports that a file uses, the standard library first.
func importsFor(file *ast.File, imports []*ast.ImportSpec) []byte {
	var groups [3][]byte
	for _, spec := range imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		name, alias := path.Base(majorVersion.ReplaceAllString(imported, "")), ""
		if spec.Name != nil {
			name, alias = spec.Name.Name, spec.Name.Name
		}
		if !slices.ContainsFunc(file.Unresolved, func(id *ast.Ident) bool { return id.Name == name }) {
			continue
		}
		group := 0
		if strings.HasPrefix(imported, product) {
			group = 2
		} else if host, _, _ := strings.Cut(imported, "/"); strings.Contains(host, ".") {
			group = 1
		}
		groups[group] = fmt.Appendf(groups[group], "%s %q\n", alias, imported)
	}
	if list := bytes.TrimSpace(bytes.Join(groups[:], []byte("\n"))); len(list) > 0 {
		return fmt.Appendf(nil, "\nimport (\n%s\n)\n", list)
	}
	return nil
}
