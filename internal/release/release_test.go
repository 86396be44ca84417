package release

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/semver"
)

func TestNumbersRiseAndHaveCommits(t *testing.T) {
	previous := "0.0.0"
	for _, r := range All() {
		require.Regexp(t, `^\d+\.\d+\.\d+$`, r.Number)
		require.Positive(t, semver.Compare("v"+r.Number, "v"+previous), "%s follows %s", r.Number, previous)
		previous = r.Number

		if r.Commit != "" || r.Number != Number() {
			require.Regexp(t, `^[0-9a-f]{7,40}$`, r.Commit, "the commit of %s", r.Number)
		}
	}
}

func TestChangelogHasASectionForEachRelease(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	require.NoError(t, err)

	var numbers, sections []string
	for _, r := range slices.Backward(All()) {
		numbers = append(numbers, r.Number)
	}
	for _, heading := range regexp.MustCompile(`(?m)^## (\d\S*)`).FindAllSubmatch(changelog, -1) {
		sections = append(sections, string(heading[1]))
	}
	require.Equal(t, numbers, sections)
}
