package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

// The rules of this package are tested on planted offenders: each must be found,
// and its innocent twin must not.

func parse(t *testing.T, src string) (*token.FileSet, *ast.File) {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "planted.go", src, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	return fset, file
}

// expect wants exactly one finding that holds the text, or none for "".
func expect(t *testing.T, findings []string, text string) {
	t.Helper()
	switch {
	case text == "" && len(findings) > 0:
		t.Errorf("innocent, but found: %v", findings)
	case text != "" && (len(findings) != 1 || !strings.Contains(findings[0], text)):
		t.Errorf("want one finding with %q, have %v", text, findings)
	}
}

func TestLayerOffendersAreFound(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"raft", "engine", "raft must not import engine"},
		{"raft", "raft/quorum", ""},
		{"kv/backend", "engine", ""},
		{"kv/backend", "engine/badgerdb", "chooses an engine"},
		{"raftstore/internal/new", "kv/mvcc", "what a request means"},
		{"kv/internal/new", "raftstore/peer", "through kv/backend"},
		{"kv/internal/new", "raftstore/region", ""},
		{"kv/node", "scheduler/cluster", "over the network"},
		{"scheduler/gc", "kv/txn", "over the network"},
		{"scheduler/gc", "kv/client", ""},
		{"backup", "kv/node", "does not link a server"},
		{"internal/new", "kv/raw", "shared code"},
		{"attic", "tests/sim", "its tests"},
	} {
		expect(t, checkLayers(prohibitions, []listed{{ImportPath: module + "/" + c.from, Imports: []string{module + "/" + c.to}}}), c.want)
	}
}

func TestFenceOffendersAreFound(t *testing.T) {
	for _, c := range []struct{ from, imported, want string }{
		{"raftstore", "github.com/dgraph-io/badger/v4", "belongs to"},
		{"engine/badgerdb", "github.com/dgraph-io/badger/v4", ""},
		{"raftstore/logstore", "github.com/cockroachdb/pebble/v2/vfs", ""},
		{"raftstore/logstore", "github.com/cockroachdb/pebble/v2", "belongs to"},
		{"raftstore", "google.golang.org/grpc/codes", "belongs to"},
		{"kv/client", "github.com/tikv/client-go/v2/rawkv", "belongs to"},
		{"kv/raw", "log", "belongs to"},
		{"kv/raw", "log/slog", ""},
		{"engine", "C", "belongs to"},
	} {
		expect(t, checkFences(fences, []listed{{ImportPath: module + "/" + c.from, Imports: []string{c.imported}}}), c.want)
	}
}

func TestSourceOffendersAreFound(t *testing.T) {
	check := func(src string, rule func(*token.FileSet, *ast.File) []string, want string) {
		t.Helper()
		fset, file := parse(t, "package planted\n"+src)
		expect(t, rule(fset, file), want)
	}
	files := func(fset *token.FileSet, f *ast.File) []string { return checkFileAccess("kv/raw", fset, f) }
	check(`import "os"; var _, _ = os.ReadFile("x")`, files, "os.ReadFile")
	check(`import "`+module+`/internal/atomicfile"; var _ = atomicfile.Write("x", nil, 0)`, files, "atomicfile.Write")
	check(`import "os"; var e = os.ErrNotExist`, files, "")
	dials := func(fset *token.FileSet, f *ast.File) []string { return checkDials("kv/raw", fset, f) }
	check(`import "google.golang.org/grpc"; var _, _ = grpc.NewClient("x")`, dials, "grpc.NewClient")
	check(`import "net/http"; var _, _ = http.Get("x")`, dials, "net/http.Get")
	check(`import "net/http"; var s http.Server`, dials, "")
	check(`import "net/http"; var c *http.Client`, dials, "")
	check(`import "net/http"; var c = &http.Client{}`, dials, "net/http.Client")
	check(`import "net/http"; var c = *http.DefaultClient`, dials, "net/http.DefaultClient")
	check(`import "syscall"; var e = syscall.EADDRINUSE`, checkSocketErrors, "internal/rpc/socketerr")
	check(`import "syscall"; var e = syscall.ENOSPC`, checkSocketErrors, "")
	check(`var b = m.XXX_unrecognized`, checkUnknownFields, "ext.proto")
	check(`var m = Store{XXX_unrecognized: b}`, checkUnknownFields, "ext.proto")
	check(`var n = extpb.Store(m).Level()`, checkUnknownFields, "")
	check(`import "strings"; var b = strings.Contains(why, "is full")`, checkSentences, "internal/phrase")
	check(`import "strings"; var b = strings.HasPrefix(why, name+" is down")`, checkSentences, "internal/phrase")
	check(`import "strings"; var b = strings.Contains(why, phrase.DiskFull) || strings.HasPrefix(path, "/pd/")`, checkSentences, "")
	stdout := func(fset *token.FileSet, f *ast.File) []string { return checkStdout("kv/raw", fset, f) }
	check(`import "fmt"; func f() { fmt.Println() }`, stdout, "prints")
	check(`import "fmt"; var s = fmt.Sprint()`, stdout, "")
	check(`import "time"; func f() { time.Sleep(1) }`, checkSleeps, "sleeps")
	check("import \"time\"; func f() {\n\ttime.Sleep(1) //sleep: polls the condition above\n}", checkSleeps, "")
	const testify = `import ("time"; "github.com/stretchr/testify/require"); `
	check(testify+`func f() { require.Eventually(t, holds, 1, 1) }`, checkEventually, "use internal/testkit/wait")
	check(testify+`func f() { require.Less(t, time.Since(began), 1) }`, checkElapsedTime, "limits the elapsed time")
	check(testify+`func f() { require.InDelta(t, 1, time.Since(began).Seconds(), 1) }`, checkElapsedTime, "limits the elapsed time")
	check(testify+`func f() { require.Greater(t, time.Since(began), 1) }`, checkElapsedTime, "")
	check(testify+`func f() { require.Less(t, time.Since(began), 1) } //elapsed: a reason`, checkElapsedTime, "")
	check(testify+`import "testing/synctest"; func f() { require.Less(t, time.Since(began), 1) }`, checkElapsedTime, "")
	check("// TO"+"DO: finish\nvar x int", checkMarks, "in the code")
	check("// to do this well, wait\nvar x int", checkMarks, "")
}

func TestBrokenLinksAreFound(t *testing.T) {
	page := "# The web's part\nsee [there](there.md), [here](docs_test.go), [web](https://example.com/x#y), [part](#the-webs-part), \n```\n[not a link](nowhere)\n# None\n```\n"
	expect(t, checkLinks("page.md", page), "there.md")
	expect(t, checkLinks("page.md", "# Part\n```\n# None\n```\n[part](#part), [none](#none)"), "#none")
}

func TestUnusedPermitsAreFound(t *testing.T) {
	packages := []listed{{ImportPath: module + "/a", Imports: []string{module + "/b/c", "log"}}}
	expect(t, checkPatterns("... -a", packages), "")
	expect(t, checkPatterns("a/... -d", packages), "-d matches no package")
	expect(t, checkFencePermits([]fence{{"log", nil, []string{"a"}}}, packages), "")
	expect(t, checkFencePermits([]fence{{"net", nil, []string{"a"}}}, packages), "remove it from the fence")
}

func TestSizesAreCounted(t *testing.T) {
	fset, file := parse(t, "package p; func F() {}; func (*T[X]) M() {}; func (T[X]) m() {}; func (u) M() {}")
	if s := (size{}).add(fset, file); s != (size{lines: 1, methods: 1}) {
		t.Errorf("one line with one exported method is counted as %v", s)
	}
}
