package judge

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestRepeatedLinesDoNotHideTheLastChange(t *testing.T) {
	for _, format := range []string{"%4d %s", "tick %3d  %s", "%4d ms  %s"} {
		line := func(time int, text string) string { return fmt.Sprintf(format, time, text) }
		story := []string{line(1, "the last change")}
		for time := 2; time <= 100; time++ {
			story = append(story, line(time, fmt.Sprint("store ", time%2)), line(time, fmt.Sprint("store ", 1-time%2)))
		}
		story = append(story, line(101, "the end"))

		assert.Equal(t, []string{
			line(1, "the last change"), line(2, "store 0"), line(2, "store 1"),
			"(192 lines are left out, which repeat those above at later times)",
			line(99, "store 1"), line(99, "store 0"), line(100, "store 0"), line(100, "store 1"),
			line(101, "the end"),
		}, fold(story))
		assert.Contains(t, Result{Verdict: Failed, Story: story}.Explain(), "the last change")
	}
}

func TestChangingAndShortStoriesAreNotFolded(t *testing.T) {
	var story []string
	for term := range 20 {
		story = append(story, fmt.Sprintf("%4d campaigns in term %d", term, term), "waits", "waits", "waits")
	}
	assert.Equal(t, story, fold(story))
}
