package readme

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/flotillakv/flotilla/tests/process"
)

// manual returns the root of the repository, its pages and their recipes.
func manual(t *testing.T) (root string, pages []Page, recipes []*recipe) {
	t.Helper()
	root, err := process.Root()
	check(t, err)
	pages, err = Pages(os.DirFS(root))
	check(t, err)
	recipes, _ = findRecipes(pages) // TestEveryBlockIsUnderstood reports the errors
	if len(recipes) == 0 {
		t.Fatal("no page has commands: the test would test nothing")
	}
	return root, pages, recipes
}

func TestEveryBlockIsUnderstood(t *testing.T) {
	_, pages, _ := manual(t)
	_, err := findRecipes(pages)
	check(t, err)
}

func needBinary(t *testing.T) string {
	t.Helper()
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make readme` runs this", process.BinaryVariable)
	}
	binary, err := process.Binary()
	check(t, err)
	return binary
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// recipesAtOnce is how many clusters run side by side. Recipes spend most of their time waiting.
const recipesAtOnce = 6

// TestManual does what the pages say, section by section.
func TestManual(t *testing.T) {
	binary := needBinary(t)
	root, _, recipes := manual(t)
	// The slowest recipes go first. t.Parallel would start them in any order.
	slices.SortStableFunc(recipes, func(a, b *recipe) int {
		return cmp.Or(b.lostStores()-a.lostStores(), len(b.allSteps())-len(a.allSteps()))
	})
	var running sync.WaitGroup
	turns := make(chan struct{}, recipesAtOnce)
	for _, r := range recipes {
		if slices.ContainsFunc(recipes, func(next *recipe) bool { return next.page == r.page && next.continues(r) }) {
			continue // it is done before that section
		}
		page := strings.TrimSuffix(strings.TrimPrefix(r.page, "docs/"), ".md")
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			t.Run(page+"/"+notInName.ReplaceAllString(strings.ToLower(r.heading), "-"), func(t *testing.T) {
				check(t, r.err())
				reader := newReader(t, root, binary)
				for _, s := range r.allSteps() {
					for _, machine := range s.machines {
						reader.do(s, machine)
					}
				}
			})
		})
	}
	running.Wait()
}

// lostStores counts the stores that a recipe loses. It must wait until they are disconnected.
func (r *recipe) lostStores() (n int) {
	for _, s := range r.allSteps() {
		if s.action == byHand && s.text == "lose" && (s.arg == "store" || s.arg == "host") {
			n++
		}
	}
	return n
}

// A block that is not typed is a piece of a file, or says why not and names only tests that exist.
func TestWhatTheManualLeavesOutIsTestedElsewhere(t *testing.T) {
	root, _, recipes := manual(t)
	sources := readSources(t, root) + readSources(t, ".") // the first call leaves out this package
	for _, r := range recipes {
		for _, s := range r.steps {
			switch s.action {
			case compare:
				file, err := os.ReadFile(filepath.Join(root, s.arg))
				if err != nil || !pieceOf(string(file), s.text) {
					t.Errorf("%s: the block is no piece of %s: %v", s.place, s.arg, err)
				}
			case skip:
				for _, name := range regexp.MustCompile(`\bTest\w+`).FindAllString(s.arg, -1) {
					if !strings.Contains(sources, "func "+name+"(") {
						t.Errorf("%s: there is no %s", s.place, name)
					}
				}
			}
		}
	}
}
