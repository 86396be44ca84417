package judge

import (
	"fmt"
	"regexp"
	"slices"
)

const (
	// foldWindow is how far back a line's twin may be. It is below shownLines, so that a reader sees
	// the lines that a fold stands for.
	foldWindow = 24

	// foldKept is how many lines stay at the end of a repetition. They may be what broke the rule.
	foldKept = 4

	// foldMinimum is the fewest lines that are worth a fold.
	foldMinimum = 4
)

// clock matches the time at the start of a story's line: "  12 ", "tick  12 " or "12 ms ".
var clock = regexp.MustCompile(`^\s*(tick\s+)?\d+( ms)?\s+`)

// fold shortens each run of lines that, apart from their times, only repeat the lines before them.
// A step that waits in vain ends in hundreds of such lines, which would hide the last change. The
// order within a run does not matter, because the simulations shuffle their nodes.
func fold(story []string) (folded []string) {
	var recent []string // the last lines that are shown, without their times
	repeats := func(line string) bool { return slices.Contains(recent, clock.ReplaceAllString(line, "")) }

	for len(story) > 0 {
		run := 0
		for run < len(story) && repeats(story[run]) {
			run++
		}

		shown := max(run, 1)
		if hidden := run - foldKept; hidden >= foldMinimum {
			folded = append(folded, fmt.Sprintf("(%d lines are left out, which repeat those above at later times)", hidden))
			story, shown = story[hidden:], foldKept
		}
		for _, line := range story[:shown] {
			folded = append(folded, line)
			recent = append(recent, clock.ReplaceAllString(line, ""))
		}
		story, recent = story[shown:], recent[max(0, len(recent)-foldWindow):]
	}
	return folded
}
