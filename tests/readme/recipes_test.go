package readme

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// page fences its blocks with tildes, which a raw string can hold.
func page(path, text string) Page { return Page{path, strings.ReplaceAll(text, "~~~", "```")} }

func TestPagesAreFound(t *testing.T) {
	want := []string{"README.md", "docs/new/topic.md", "docs/start.md", "examples/README.md"}
	repository := fstest.MapFS{}
	for _, name := range append(want, "CHANGELOG.md", "docs/adr/0001.md", "docs/labs/lab0.md", "docs/a.png", "kv/FORMAT.md") {
		repository[name] = &fstest.MapFile{}
	}
	pages, err := Pages(repository)
	if err != nil || !slices.EqualFunc(pages, want, func(p Page, name string) bool { return p.Path == name }) {
		t.Errorf("%v: %v", err, pages)
	}
}

func TestRecipesAreFound(t *testing.T) {
	recipes, err := findRecipes([]Page{page("a", `# Page
## Start
<!-- on 10.0.0.1, 10.0.0.2 -->
~~~sh background
flotilla store
~~~
~~~sh
# no heading
~~~
~~~text
all is well
~~~
## Only text
`), page("b", `## Stop
<!-- after: Start -->
<!-- stop the store on 10.0.0.2 -->
<!-- for 7: echo 8 -->
## Last
<!-- after: Stop -->
<!-- on 10.0.0.2 -->
<!-- run: true -->
<!-- file: a.toml -->
~~~toml
a = 1
~~~
<!-- not run: no time -->
~~~sh
sleep 1000
~~~
`), page("c", "<!-- Generated. -->\n~~~\nhelp\n~~~\n")})
	if err != nil || len(recipes) != 3 {
		t.Fatalf("%d recipes: %v", len(recipes), err)
	}
	first, second := []string{firstMachine}, []string{"10.0.0.2"}
	want := []step{
		{place: "a:4", machines: slices.Concat(first, second), action: launch, text: "flotilla store\n"},
		{place: "a:7", machines: first, action: typeIn, text: "# no heading\n", shows: "all is well\n"},
		{place: "b:3", machines: second, action: byHand, text: "stop", arg: "store"},
		{place: "b:4", machines: first, action: prepare, text: "echo 8", arg: "7"},
		{place: "b:8", machines: second, action: prepare, text: "true"},
		{place: "b:10", machines: first, action: save, text: "a = 1\n", arg: "a.toml"},
		{place: "b:14", machines: first, action: skip, text: "sleep 1000\n", arg: "no time"},
	}
	if got := recipes[2].allSteps(); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v\nwant\n%+v", got, want)
	}
}

// No block is passed over in silence.
func TestOverlookedBlocksAreErrors(t *testing.T) {
	const sh, text = "~~~sh\nflotilla status\n~~~\n", "~~~text\nok\n~~~\n"
	for _, c := range []struct{ page, complaint string }{
		{"## A\n~~~\nflotilla status\n~~~\n", "a:2: no test runs or compares"},
		{"## A\n~~~bash\nflotilla status\n~~~\n", "a:2: no test runs or compares"},
		{"## A\n~~~toml\na = 1\n~~~\n", "a:2: no test runs or compares"},
		{"## A\n" + text, "a:2: no test runs or compares"},
		{"## A\n" + sh + text + text, "a:8: no test runs or compares"},
		{"## A\n1. First\n   ~~~sh\n   flotilla status\n   ~~~\n", "1 blocks are fenced, and only 0"},
		{"## A\n<!-- onn 10.0.0.1 -->\n" + sh, `a:2: the test does not know what "onn 10.0.0.1" means`},
		{"## A\n<!-- not run: because -->\n## B\n" + sh, "a:2: no block follows the comment"},
		{"## A\n<!-- after: C -->\n" + sh, `"A" continues "C", and 0 sections`},
		{"## A\n<!-- after: C -->\n" + sh + "## C\n" + sh + "## C\n" + sh, `"A" continues "C", and 2 sections`},
		{"## A\n<!-- after: B -->\n" + sh + "## B\n<!-- after: A -->\n" + sh, `"B" continues itself`},
	} {
		if _, err := findRecipes([]Page{page("a", c.page)}); err == nil || !strings.Contains(err.Error(), c.complaint) {
			t.Errorf("%s\n%v", c.page, err)
		}
	}
}

func shownIn(output, sample string) bool { return missingLines(output, sample, nil) == "" }

func TestExamplesAreComparedWithWhatIsPrinted(t *testing.T) {
	output := "cluster 1234567890123 is healthy.\n\n store  state   heard \n     2  up      3s ago \nup after 1.2s in /var/x-1\n"
	for example, want := range map[string]bool{
		"":                                  true,
		"cluster 9999999999 is healthy.\n":  true,
		"cluster 9999999999 is healthy\n":   false,
		"store state heard\n2 up ... ago\n": true,
		"3 up ... ago\n":                    false,
		"up after 310ms in /tmp/x-2\n":      true,
	} {
		if shownIn(output, example) != want {
			t.Errorf("%q: not %v", example, want)
		}
	}
}

func TestSamplesIgnoreOnlyWhatVaries(t *testing.T) {
	for _, c := range []struct {
		sample, output string
		want           bool
	}{
		{"1 key, 11B, in 3ms", "1 key, 1.5KiB, in 1m2.5s", true},
		{"1 key, 11B", "2 key, 11B", false},
		{"took 3ms", "took never", false},
		{"at 2026-01-02T03:04:05Z, 7% used", "at 2027-11-12T13:14:15.678+01:00, 12.5% used", true},
		{"backup 20260102T030405.006Z-2f1cdef4 is intact", "backup 20271112T131415.762Z-0f0f0f0f is intact", true},
		{"plan 3fa9c2d1 of region 4", "plan 00112233 of region 1007", true},
		{"store 1004 is up", "store 8 is up", true},
		{"store 2 is up", "store 3 is up", false},
		{"10.0.0.1:20160 is up", "10.0.0.2:20160 is up", false},
		{"REGION  KEYS\n4  2", "REGION KEYS\n  17    2", true},
		{"REGION  KEYS\n4  2", "REGION KEYS\n   4    3", false},
		{"REGION  KEYS\n\n4  2", "REGION KEYS\n\n17  2", false},
	} {
		if shownIn(c.output, c.sample) != c.want {
			t.Errorf("%q in %q: not %v", c.sample, c.output, c.want)
		}
	}
}

func TestMistakeFailsOnlyItsRecipes(t *testing.T) {
	const sh = "~~~sh\ntrue\n~~~\n"
	text := "## A\n" + sh + "## B\n<!-- after: X -->\n" + sh + "## C\n<!-- after: B -->\n" + sh
	recipes, _ := findRecipes([]Page{page("a", text)})
	for _, r := range recipes {
		if (r.err() == nil) != (r.heading == "A") {
			t.Errorf("%s: %v", r.heading, r.err())
		}
	}
}

func TestPiecesAreWholeLinesInOrder(t *testing.T) {
	const file = "func f() {\n\tone()\n\ttwo()\n}\n"
	for block, want := range map[string]bool{"one()\ntwo()\n": true, "two()\none()\n": false, "ne()\n": false} {
		if pieceOf(file, block) != want {
			t.Errorf("%q: not %v", block, want)
		}
	}
}
