package judge

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

// A story keeps at least its last storyLines lines, each cut to lineBytes.
const (
	storyLines = 20_000
	lineBytes  = 2_000
)

// T is the testing.TB of one run. Its first error is the reason of the failure, and its log is
// the story. It is safe for concurrent use.
type T struct {
	testing.TB
	seed     uint64
	attempt  int
	random   *rand.Rand
	ctx      context.Context
	cancel   context.CancelFunc
	echo     io.Writer
	timeline *timeline.Recorder

	mu       sync.Mutex
	result   Result // without a verdict while nothing is wrong
	cleanups []func()
}

func newT(tb testing.TB, seed uint64, attempt int, echo io.Writer) *T {
	t := &T{TB: tb, seed: seed, attempt: attempt, random: rand.New(rand.NewPCG(seed, 0)), echo: echo}
	t.ctx, t.cancel = context.WithCancel(tb.Context())
	return t
}

// Seed returns the seed of the run.
func (t *T) Seed() uint64 { return t.seed }

// Rand returns the run's random source, which is not safe for concurrent use.
func (t *T) Rand() *rand.Rand { return t.random }

// Timeline returns the run's recorder. It is nil, and records nothing, unless a timeline was asked for.
func (t *T) Timeline() *timeline.Recorder { return t.timeline }

// Patience returns d, doubled for each earlier attempt of the run.
func (t *T) Patience(d time.Duration) time.Duration { return d << t.attempt }

// Slowf ends a run that was too slow for a verdict. The judge repeats the run.
func (t *T) Slowf(format string, args ...any) {
	t.End(TooSlow, fmt.Sprintf(format, args...))
}

// End ends the run with a verdict, unless it has one already.
func (t *T) End(v Verdict, reason string) {
	t.decide(v, reason)
	runtime.Goexit()
}

// Notef records a figure, which the table shows beside the step.
func (t *T) Notef(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.result.Notes = append(t.result.Notes, fmt.Sprintf(format, args...))
}

// Write adds lines to the story.
func (t *T) Write(p []byte) (int, error) {
	t.tell(string(p))
	return len(p), nil
}

// These methods are those of testing.T, for one run.

func (t *T) Log(args ...any)                   { t.tell(fmt.Sprintln(args...)) }
func (t *T) Logf(format string, args ...any)   { t.tell(fmt.Sprintf(format, args...)) }
func (t *T) Error(args ...any)                 { t.decide(Failed, fmt.Sprintln(args...)) }
func (t *T) Errorf(format string, args ...any) { t.decide(Failed, fmt.Sprintf(format, args...)) }
func (t *T) Fatal(args ...any)                 { t.Error(args...); runtime.Goexit() }
func (t *T) Fatalf(format string, args ...any) { t.Errorf(format, args...); runtime.Goexit() }
func (t *T) Fail()                             { t.Error("the step failed") }
func (t *T) FailNow()                          { t.Fatal("the step failed") }
func (t *T) Context() context.Context          { return t.ctx }
func (t *T) Output() io.Writer                 { return t }
func (t *T) Helper()                           {}

func (t *T) Failed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.result.Verdict != ""
}

func (t *T) Cleanup(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, f)
}

func (t *T) TempDir() string {
	dir, err := os.MkdirTemp("", "lab-")
	if err != nil {
		t.Fatalf("the step needs a temporary directory: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // what stays is no fault of the solution
	return dir
}

func (t *T) tell(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	story := t.result.Story
	for line := range strings.Lines(text) {
		if line = strings.TrimRight(line, "\r\n"); len(line) > lineBytes {
			line = strings.ToValidUTF8(line[:lineBytes], "") + " ..."
		}
		if t.echo != nil {
			fmt.Fprintln(t.echo, "  |", line)
		}
		t.timeline.Tell(line)
		story = append(story, line)
	}
	if len(story) > 2*storyLines {
		story = slices.Concat([]string{"(earlier lines are left out)"}, story[len(story)-storyLines:])
	}
	t.result.Story = story
}

// decide records the first verdict.
func (t *T) decide(v Verdict, reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.result.Verdict == "" {
		t.result.Verdict, t.result.Reason = v, strings.TrimSpace(reason)
		t.timeline.Fail()
	}
}

// nextCleanup removes and returns the newest cleanup, or nil.
func (t *T) nextCleanup() (f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.cleanups); n > 0 {
		f, t.cleanups = t.cleanups[n-1], t.cleanups[:n-1]
	}
	return f
}

func (t *T) outcome() Result {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.result
	if r.Verdict = cmp.Or(r.Verdict, Passed); r.Verdict == Passed {
		r.Story = nil
	}
	return r
}
