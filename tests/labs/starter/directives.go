package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
)

// directive matches the last line of a declaration's comment, which says what a student gets:
//
//	//lab:given      the whole declaration
//	//lab:gap 2a.1   the comment and the signature of a function, or a struct without its fields
//	//lab:with 2e.1  nothing, unless the step's part is handed out solved
//
// A declaration without a directive is a helper. A student gets it only with solved code that uses it.
//
// Solved parts must pass although other parts are unwritten, so a gap may name another body:
//
//	//lab:gap 9c.1 placeholder return nil     in place of the panic, if solved code calls the gap
//	//lab:gap 9a.1 standalone return f(x)     in place of a solution that calls another lab
var directive = regexp.MustCompile(`(?m)^(?://\n)?//lab:(.*)\n`)

var directiveWords = regexp.MustCompile(`^(?:(given)|(with) (\S+)|(gap) (\S+)(?: placeholder (.+)| standalone (.+))?)\s*$`)

// declaration is a top-level declaration of a solution, with its directive.
type declaration struct {
	ast.Decl
	start token.Pos // includes the comment
	hole  ast.Node  // the braces that a gap would empty, or nil

	verb                    string // "given", "gap", "with", or empty for a helper
	step                    string
	placeholder, standalone string
}

// parseSolution returns a file, and its declarations other than imports.
func parseSolution(name string, code []byte) (*ast.File, []declaration, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, code, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}

	var all []declaration
	for _, decl := range file.Decls {
		if g, ok := decl.(*ast.GenDecl); ok && g.Tok == token.IMPORT {
			continue
		}
		doc, hole := docAndHole(decl)
		d := declaration{Decl: decl, start: decl.Pos(), hole: hole}
		if doc != nil {
			d.start = doc.Pos()
		}

		found := directive.FindSubmatch(code[d.start-file.FileStart : decl.Pos()-file.FileStart])
		if found != nil && !d.readDirective(string(found[1])) {
			return nil, nil, fmt.Errorf("line %d: want //lab:given, //lab:with STEP, or //lab:gap STEP on a function or a struct", set.Position(decl.Pos()).Line)
		}
		all = append(all, d)
	}
	return file, all, nil
}

func (d *declaration) readDirective(text string) (valid bool) {
	words := directiveWords.FindStringSubmatch(text)
	if words == nil {
		return false
	}

	// Only one alternative of the pattern has matched, and the groups of the others are empty.
	d.verb, d.step = words[1]+words[2]+words[4], words[3]+words[5]
	d.placeholder, d.standalone = words[6], words[7]
	return d.verb != "gap" || d.hole != nil
}

// docAndHole returns a declaration's comment, and the body of a function or the fields of a struct.
func docAndHole(decl ast.Decl) (doc *ast.CommentGroup, hole ast.Node) {
	if f, ok := decl.(*ast.FuncDecl); ok {
		return f.Doc, f.Body
	}
	d := decl.(*ast.GenDecl)
	if d.Tok == token.TYPE && !d.Lparen.IsValid() {
		if s, ok := d.Specs[0].(*ast.TypeSpec).Type.(*ast.StructType); ok {
			return d.Doc, s.Fields
		}
	}
	return d.Doc, nil
}

// names returns the names that a declaration introduces. A method's name has no receiver.
func (d declaration) names() (names []string) {
	if f, ok := d.Decl.(*ast.FuncDecl); ok {
		return []string{f.Name.Name}
	}
	for _, spec := range d.Decl.(*ast.GenDecl).Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			names = append(names, spec.Name.Name)
		case *ast.ValueSpec:
			for _, id := range spec.Names {
				names = append(names, id.Name)
			}
		}
	}
	return names
}
