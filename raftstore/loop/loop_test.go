package loop

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALoopGathersWhatIsAboutToCome(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const callers = 100
	steps := countSteps(callers, func(hand func()) {
		for range callers {
			go hand()
		}
	})
	require.Less(t, steps, callers/10)
}

func TestALoopDoesNotWaitForThoseWhoCompute(t *testing.T) {
	require.Equal(t, 1000, countYields(time.Millisecond))
	require.Equal(t, 1, countYields(10*time.Millisecond))
}

// countSteps runs a loop that takes what work hands it, and returns how many steps that took.
func countSteps(items int, work func(hand func())) (steps int) {
	ctx, cancel := context.WithCancel(context.Background())
	l := &counting{Queue: NewQueue[int](), until: items, done: cancel}
	go work(func() { l.Push(1) })
	Run(ctx, l)
	return l.steps
}

// counting is a loop that ends when it has taken enough.
type counting struct {
	Queue[int]
	until, steps int
	done         func()
}

func (l *counting) Step() bool {
	n := len(l.Take(nil))
	if n == 0 {
		return false
	}
	l.steps++
	if l.until -= n; l.until == 0 {
		l.done()
	}
	return true
}

func (l *counting) Stop() {}

// countYields returns how often a loop lets others go first in a second, when it is woken every
// millisecond and they take so long.
func countYields(each time.Duration) (n int) {
	var c yieldPolicy
	for now := (time.Time{}); now.Before(time.Time{}.Add(time.Second)); now = now.Add(time.Millisecond) {
		if c.isDue(now) {
			n++
			c.took(now, each)
		}
	}
	return n
}
