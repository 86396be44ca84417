package judge

import (
	"cmp"
	"encoding/json"
	"flag"
	"io"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

// Suite holds the steps of a lab, whose solutions have type S.
type Suite[S any] struct {
	Name string // the directory of the solution, such as "lab2"

	// Product names the product's own solution, which students must not call: a package
	// below the module, such as "kv/client", or one of its names, such as "raft.New".
	Product []string

	Needs []string // other labs whose solutions the steps run

	Steps []Step[S]
}

// Step is the unit of grading. It earns its points if all of its runs pass.
type Step[S any] struct {
	ID, Title string // such as "2b.3" or "5.1", and what the solution does
	Points    int
	Runs      int  // the seeds of one grading; 0 means 1
	RealTime  bool // the step uses sockets, processes or the wall clock, so a seed does not replay it exactly
	Check     func(t *T, solution S)
}

// Outline is a suite without its checks.
type Outline struct {
	Name    string
	Product []string
	Needs   []string
	Steps   []Heading
}

// Heading is a step without its check.
type Heading struct {
	ID       string `json:"step"`
	Title    string `json:"title"`
	Points   int    `json:"points"`
	RealTime bool   `json:"real_time"`
}

// Outline returns what a grader must know even if the solution does not compile.
func (s Suite[S]) Outline() Outline {
	o := Outline{Name: s.Name, Product: s.Product, Needs: s.Needs}
	for _, step := range s.Steps {
		o.Steps = append(o.Steps, Heading{step.ID, step.Title, step.Points, step.RealTime})
	}
	return o
}

var flags struct {
	seed   uint64
	first  uint64
	runs   int
	story  bool
	result string
	mark   string
}

func init() {
	if testing.Testing() {
		flag.Uint64Var(&flags.seed, "seed", 0, "run this seed only; with -runs, begin at it")
		flag.Uint64Var(&flags.first, "first", 0, "begin the usual runs of each step at this seed")
		flag.IntVar(&flags.runs, "runs", 0, "the runs of each step, in place of the step's own number")
		flag.BoolVar(&flags.story, "story", false, "print the story of each run as it happens")
		flag.StringVar(&flags.result, "result", "", "keep the step's result in this file, as JSON, in place of printing it")
		flag.StringVar(&flags.mark, "mark", "", "print the events of a timeline for the grader, each after this text")
	}
}

// Test runs each step as a subtest.
func (s Suite[S]) Test(t *testing.T, solution S) {
	debug.SetMaxStack(stackBytes)
	for _, step := range s.Steps {
		t.Run(step.ID, func(t *testing.T) {
			p := plan{
				first: cmp.Or(flags.seed, flags.first, 1), runs: cmp.Or(flags.runs, step.Runs, 1), realTime: step.RealTime, limits: usualLimits,
				check: func(t *T) { step.Check(t, solution) }, progress: func(r Result) { keep(t, r) }, mark: flags.mark,
			}
			if flags.seed != 0 {
				p.runs = cmp.Or(flags.runs, 1)
			}
			if flags.story {
				p.echo = os.Stdout
			}
			r := p.carryOut(t)
			keep(t, r)
			switch {
			case r.Verdict == Passed:
			case flags.result != "":
				t.Fail()
			default:
				t.Errorf("%s\nreplay: make lab%s SEED=%d VERBOSE=1", r.Explain(), step.ID, r.Seed)
			}
			if r.runaway { // nothing else can stop its goroutine
				panic("the solution still runs: " + r.Explain())
			}
		})
	}
}

func keep(t *testing.T, r Result) {
	if flags.result == "" {
		return
	}
	data, err := json.Marshal(r)
	if err == nil {
		err = os.WriteFile(flags.result, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// attempts is how often a run is tried that is too slow for a verdict.
const attempts = 3

// plan is how to run one step.
type plan struct {
	first    uint64
	runs     int
	realTime bool
	limits   limits
	check    func(*T)
	echo     io.Writer    // receives the story as it happens; may be nil
	mark     string       // begins the lines of a timeline; empty for no timeline
	progress func(Result) // receives the result that stands if the process dies in the next run
}

func (p plan) carryOut(tb testing.TB) (r Result) {
	began := time.Now()
	for n := range p.runs {
		seed, repeated := p.first+uint64(n), r.Repeated
		p.progress(Result{Verdict: Failed, Seed: seed, Runs: n, Repeated: repeated})
		for attempt := range attempts {
			t := newT(tb, seed, attempt, p.echo)
			if p.mark != "" {
				t.timeline = timeline.NewRecorder(os.Stdout, p.mark)
			}
			r = p.run(t)
			r.Seed, r.Runs, r.Repeated = seed, n, repeated+attempt
			if r.Verdict != TooSlow {
				break
			}
		}
		if r.Verdict != Passed {
			break
		}
		r.Runs++
	}
	r.Seconds = time.Since(began).Seconds()
	return r
}
