package layout

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// fileFuncs are the functions of package os that touch files.
var fileFuncs = []string{
	"Open", "OpenFile", "OpenInRoot", "OpenRoot", "Create", "CreateTemp", "ReadFile", "WriteFile", "ReadDir", "Stat", "Lstat",
	"Remove", "RemoveAll", "Rename", "Mkdir", "MkdirAll", "MkdirTemp", "Link", "Symlink", "Readlink", "Truncate", "Chmod", "Chown",
	"Chtimes", "CopyFS", "DirFS",
}

// checkFileAccess finds functions of package os that open or change files.
func checkFileAccess(name string, fset *token.FileSet, file *ast.File) (findings []string) {
	describe := func(sel *ast.SelectorExpr) string {
		return fmt.Sprintf("%s: %s calls %s.%s; it is not among those who may touch files", fset.Position(sel.Pos()), name, sel.X, sel.Sel.Name)
	}
	return append(selectors(file, "os", fileFuncs, describe), selectors(file, module+"/internal/atomicfile", atomicFileFuncs, describe)...)
}

var atomicFileFuncs = []string{"Write", "WriteVia", "CreateTemp", "Replace", "SyncDir"}

// dialFuncs are what opens connections, by the package that has it.
var dialFuncs = map[string][]string{
	"google.golang.org/grpc": {"NewClient", "Dial", "DialContext"},
	"net/http":               {"Client", "Transport", "DefaultClient", "DefaultTransport", "ProxyFromEnvironment", "Get", "Head", "Post", "PostForm"},
	"net":                    {"Dial", "DialTimeout", "Dialer", "DialTCP"},
}

// checkDials finds connections that are opened without package network.
func checkDials(name string, fset *token.FileSet, file *ast.File) (findings []string) {
	held := make(map[ast.Expr]bool) // the types *http.Client and *http.Transport, which make none
	ast.Inspect(file, func(n ast.Node) bool {
		if star, ok := n.(*ast.StarExpr); ok {
			sel, ok := star.X.(*ast.SelectorExpr)
			held[star.X] = ok && (sel.Sel.Name == "Client" || sel.Sel.Name == "Transport")
		}
		return true
	})
	for _, pkg := range slices.Sorted(maps.Keys(dialFuncs)) {
		findings = append(findings, selectors(file, pkg, dialFuncs[pkg], func(sel *ast.SelectorExpr) string {
			if held[sel] {
				return ""
			}
			return fmt.Sprintf("%s: %s uses %s.%s, which may go through a proxy; package network connects to members", fset.Position(sel.Pos()), name, pkg, sel.Sel.Name)
		})...)
	}
	return findings
}

// socketErrors are the errors for which Winsock has numbers of its own.
var socketErrors = []string{
	"EADDRINUSE", "EADDRNOTAVAIL", "EAFNOSUPPORT", "ECONNABORTED", "ECONNREFUSED", "ECONNRESET", "EHOSTDOWN", "EHOSTUNREACH",
	"ENETDOWN", "ENETUNREACH", "ENOBUFS", "ENOTCONN", "ETIMEDOUT",
}

// checkSocketErrors finds errors of package syscall that a socket never returns on Windows.
func checkSocketErrors(fset *token.FileSet, file *ast.File) (findings []string) {
	return selectors(file, "syscall", socketErrors, func(sel *ast.SelectorExpr) string {
		return fmt.Sprintf("%s: Windows never returns syscall.%s; use internal/rpc/socketerr", fset.Position(sel.Pos()), sel.Sel.Name)
	})
}

// checkStdout finds printing to standard output. It belongs to commands; a
// server that prints breaks those who read the command's output.
func checkStdout(name string, fset *token.FileSet, file *ast.File) (findings []string) {
	return selectors(file, "fmt", []string{"Print", "Printf", "Println"}, func(sel *ast.SelectorExpr) string {
		return fmt.Sprintf("%s: %s prints to standard output", fset.Position(sel.Pos()), name)
	})
}

// checkUnknownFields finds direct uses of a message's unknown fields.
func checkUnknownFields(fset *token.FileSet, file *ast.File) (findings []string) {
	for n := range ast.Preorder(file) {
		if id, ok := n.(*ast.Ident); ok && id.Name == "XXX_unrecognized" {
			findings = append(findings, fmt.Sprintf("%s: uses %s; declare the field in internal/pb/extpb/ext.proto",
				fset.Position(id.Pos()), id.Name))
		}
	}
	return findings
}

var (
	searchFuncs = []string{"Contains", "HasPrefix", "HasSuffix", "Cut", "CutPrefix", "CutSuffix", "Index"}
	twoWords    = regexp.MustCompile(`[a-z] [A-Za-z]`)
)

// checkSentences finds searches for literal words, which fail unnoticed when the writer rewords them.
func checkSentences(fset *token.FileSet, file *ast.File) (findings []string) {
	searches := make(map[ast.Expr]bool)
	selectors(file, "strings", searchFuncs, func(sel *ast.SelectorExpr) string {
		searches[sel] = true
		return ""
	})

	for n := range ast.Preorder(file) {
		call, isCall := n.(*ast.CallExpr)
		if !isCall || !searches[call.Fun] {
			continue
		}
		for n := range ast.Preorder(call.Args[1]) {
			if text, is := n.(*ast.BasicLit); is && twoWords.MatchString(text.Value) {
				findings = append(findings, fmt.Sprintf("%s: searches for %s; use a field, or a constant of internal/phrase",
					fset.Position(text.Pos()), text.Value))
			}
		}
	}
	return findings
}

// sleepAllowance lets one line of a test wait on the wall clock, with the reason.
const sleepAllowance = "//sleep:"

// checkSleeps finds tests that wait for time to pass instead of for a fact.
// Polling a condition with a deadline says so in its allowance.
func checkSleeps(fset *token.FileSet, file *ast.File) (findings []string) {
	allowed := allowedLines(fset, file, sleepAllowance)
	selectors(file, "time", []string{"Sleep"}, func(sel *ast.SelectorExpr) string {
		if at := fset.Position(sel.Pos()); !allowed[at.Line] {
			findings = append(findings, fmt.Sprintf("%s: sleeps; wait for the fact with a deadline, or say why in a %s comment", at, sleepAllowance))
		}
		return ""
	})
	return findings
}

// allowedLines returns the lines that have a comment with the allowance and a reason, or follow one.
func allowedLines(fset *token.FileSet, file *ast.File, allowance string) map[int]bool {
	allowed := map[int]bool{}
	for _, group := range file.Comments {
		for _, c := range group.List {
			if reason, ok := strings.CutPrefix(c.Text, allowance); ok && strings.TrimSpace(reason) != "" {
				line := fset.Position(c.Pos()).Line
				allowed[line], allowed[line+1] = true, true
			}
		}
	}
	return allowed
}

// testifyCalls returns the calls of the named assertions, each with its name.
func testifyCalls(file *ast.File, names ...string) map[*ast.CallExpr]string {
	packages := []string{importedAs(file, "github.com/stretchr/testify/assert"), importedAs(file, "github.com/stretchr/testify/require")}
	calls := map[*ast.CallExpr]string{}
	for n := range ast.Preorder(file) {
		call, isCall := n.(*ast.CallExpr)
		if !isCall {
			continue
		}
		if sel, ok := call.Fun.(*ast.SelectorExpr); ok && slices.Contains(packages, types.ExprString(sel.X)) {
			if name := strings.TrimSuffix(sel.Sel.Name, "f"); slices.Contains(names, name) {
				calls[call] = name
			}
		}
	}
	return calls
}

// checkEventually finds waits with a time limit of their own, which a busy machine may reach.
func checkEventually(fset *token.FileSet, file *ast.File) (findings []string) {
	for call, name := range testifyCalls(file, "Eventually", "EventuallyWithT") {
		findings = append(findings, fmt.Sprintf("%s: calls %s; use internal/testkit/wait", fset.Position(call.Pos()), name))
	}
	return findings
}

// elapsedAllowance lets one line of a test limit the elapsed real time, with the reason.
const elapsedAllowance = "//elapsed:"

// checkElapsedTime finds upper limits on time.Since in a file that does not use virtual time. A lower
// limit is harmless, because a busy machine only takes longer.
func checkElapsedTime(fset *token.FileSet, file *ast.File) (findings []string) {
	if importedAs(file, "testing/synctest") != "" {
		return nil
	}

	allowed := allowedLines(fset, file, elapsedAllowance)
	for call, name := range testifyCalls(file, "Less", "LessOrEqual", "Greater", "GreaterOrEqual", "InDelta", "InEpsilon") {
		limited := call.Args[1:3]
		switch {
		case strings.HasPrefix(name, "Less"):
			limited = limited[:1]
		case strings.HasPrefix(name, "Greater"):
			limited = limited[1:]
		}

		isElapsed := func(e ast.Expr) bool { return strings.HasPrefix(types.ExprString(e), "time.Since(") }
		if at := fset.Position(call.Pos()); slices.ContainsFunc(limited, isElapsed) && !allowed[at.Line] {
			findings = append(findings, fmt.Sprintf("%s: limits the elapsed time; use virtual time, a condition or a benchmark, or say why in a %s comment",
				at, elapsedAllowance))
		}
	}
	return findings
}

// checkMarks finds notes of unfinished work.
func checkMarks(fset *token.FileSet, file *ast.File) (findings []string) {
	for _, group := range file.Comments {
		for _, c := range group.List {
			for _, mark := range []string{"TO" + "DO", "FIX" + "ME", "XX" + "X"} {
				if strings.Contains(c.Text, mark) {
					findings = append(findings, fmt.Sprintf("%s: a %s in the code", fset.Position(c.Pos()), mark))
				}
			}
		}
	}
	return findings
}

// selectors calls found for each use of one of the names of a standard package
// and collects what it says.
func selectors(file *ast.File, pkg string, names []string, found func(*ast.SelectorExpr) string) (findings []string) {
	local := importedAs(file, pkg)
	if local == "" {
		return nil
	}
	ast.Inspect(file, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if id, ok := sel.X.(*ast.Ident); ok && id.Name == local && slices.Contains(names, sel.Sel.Name) {
			if finding := found(sel); finding != "" {
				findings = append(findings, finding)
			}
		}
		return true
	})
	return findings
}

// importedAs is the name under which a file knows a package, or "".
func importedAs(file *ast.File, path string) string {
	for _, imp := range file.Imports {
		if strings.Trim(imp.Path.Value, `"`) == path {
			if imp.Name != nil {
				return imp.Name.Name
			}
			return path[strings.LastIndexByte(path, '/')+1:]
		}
	}
	return ""
}
