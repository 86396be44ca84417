package layout

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/flotillakv/flotilla/tests/mutants"
)

// TestWhatProofNamesExists: every row of tests/proof.md names tests that exist, and
// mutants that are on the list; no row is missing.
func TestWhatProofNamesExists(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "tests/proof.md"))
	if err != nil {
		t.Fatal(err)
	}
	planted := map[string]bool{}
	for _, m := range mutants.List {
		planted[m.Name] = true
	}
	for _, m := range mutants.Regions {
		planted[m.Name] = true
	}
	for _, m := range slices.Concat(mutants.Levels, mutants.ResetTimes, mutants.SafePoints, mutants.Scheduler, mutants.ClosedTime, mutants.Feed,
		mutants.Expiry, mutants.Recovery, mutants.MaxTSRules, mutants.SimulatedMaxTS) {
		planted[m.Name] = true
	}
	var rows []string
	for _, m := range mutants.Transactions {
		planted[m.Name] = true
		if row, _, numbered := strings.Cut(m.Name, "-"); numbered && row[0] == 'T' {
			rows = append(rows, row)
		}
	}
	for i := 1; i <= 16; i++ {
		rows = append(rows, "R"+strconv.Itoa(i), "S"+strconv.Itoa(i))
	}
	for i := 1; i <= 8; i++ {
		rows = append(rows, "P"+strconv.Itoa(i))
	}
	reportAll(t, checkProof(string(page), rows, planted, hasTest))
}

var (
	proofRow    = regexp.MustCompile(`^\| ([LPRST]\d+) \|`)
	proofTest   = regexp.MustCompile("`([a-z][a-z0-9/]*) (Test\\w+)(/[\\w/]+)?`")
	proofMutant = regexp.MustCompile("`((?:[A-Z]\\d+-)?[a-z]+(?:-[a-z]+)*)`")
)

// checkProof holds the rows of a page against what there is.
func checkProof(page string, rows []string, planted map[string]bool, exists func(pkg, test, story string) error) (findings []string) {
	seen := map[string]bool{}
	for line := range strings.Lines(page) {
		row := proofRow.FindStringSubmatch(line)
		if row == nil {
			continue
		}
		seen[row[1]] = true
		tests := proofTest.FindAllStringSubmatch(line, -1)
		if len(tests) == 0 {
			findings = append(findings, row[1]+" has no test")
		}
		for _, named := range tests {
			if err := exists(named[1], named[2], named[3]); err != nil {
				findings = append(findings, fmt.Sprintf("%s: %v", row[1], err))
			}
		}
		for _, named := range proofMutant.FindAllStringSubmatch(line, -1) {
			if !planted[named[1]] {
				findings = append(findings, fmt.Sprintf("%s: no mutant is called %s", row[1], named[1]))
			}
		}
	}
	for _, row := range rows {
		if !seen[row] {
			findings = append(findings, row+" is missing")
		}
	}
	return findings
}

// hasTest looks for a test function in the package, and for the text of its story.
func hasTest(pkg, test, story string) error {
	files, err := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	if err != nil {
		return err
	}
	found := false
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		found = found || strings.Contains(string(text), "\nfunc "+test+"(t *testing.T)")
	}
	switch {
	case !found:
		return fmt.Errorf("%s has no %s", pkg, test)
	case story == "":
		return nil
	}
	if _, err := os.Stat(filepath.Join(root, pkg, "testdata", story+".txt")); err != nil {
		return fmt.Errorf("no such story: %w", err)
	}
	return nil
}

func TestGapsInTheProofAreFound(t *testing.T) {
	planted := map[string]bool{"R1-votes": true, "plain": true}
	exists := func(pkg, test, story string) error {
		if pkg != "raft" || test != "TestStories" || story != "/a/b_c" {
			return fmt.Errorf("no %s %s %s", pkg, test, story)
		}
		return nil
	}
	for line, want := range map[string]string{
		"| R1 | a bug | `raft TestStories/a/b_c` | `R1-votes`, `plain` |": "",
		"| R1 | a bug | none |":                                 "R1 has no test",
		"| R1 | `raft TestStories/a/b_c`, `raft TestStories` |": "no raft TestStories",
		"| R1 | `raft TestStories/a/b_c` | `R1-vote` |":         "no mutant is called R1-vote",
		"| R2 | `raft TestStories/a/b_c` |":                     "R1 is missing",
	} {
		expect(t, checkProof(line, []string{"R1"}, planted, exists), want)
	}
}
