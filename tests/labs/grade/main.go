package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites"
)

const (
	exitPassed = iota
	exitFailed
	exitUngraded
	exitTooSlow
)

type options struct {
	dir, submission, results  string
	keep                      string
	solved                    []string // the steps that were handed out solved
	seed, first               uint64
	runs, parallel            uint
	verbose, strict, timeline bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code, err := run(ctx, suites.All, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "grade:", err)
	}
	os.Exit(code)
}

func run(ctx context.Context, course []judge.Outline, args []string, out io.Writer) (exitCode int, err error) {
	var o options
	flags := flag.NewFlagSet("grade", flag.ContinueOnError)
	flags.StringVar(&o.dir, "dir", ".", "the directory that holds lab0, lab1 and so on")
	flags.StringVar(&o.submission, "submission", "", "grade the labs of this directory with the tests of -dir")
	flags.StringVar(&o.keep, "keep", "", "a lab whose files in -dir stay, unless -submission has one of the same name")
	solved := flags.String("solved", "", "the parts that were handed out solved, such as 9a,9b; they count no points")
	flags.StringVar(&o.results, "results", "results", "the directory for grade.json, junit.xml, stories and timelines")
	flags.Uint64Var(&o.seed, "seed", 0, "run this seed only; with -runs, begin at it")
	flags.Uint64Var(&o.first, "first", 0, "begin the usual runs of each step at this seed")
	flags.UintVar(&o.runs, "runs", 0, "the runs of each step, in place of the step's own number")
	flags.UintVar(&o.parallel, "parallel", uint(min(runtime.GOMAXPROCS(0), 4)), "the steps that run at once")
	flags.BoolVar(&o.verbose, "verbose", false, "print the story of each run, and what the solution prints; write no report")
	flags.BoolVar(&o.timeline, "timeline", false, "draw the first run that fails, or else the last run, as a page of HTML; write no report")
	flags.BoolVar(&o.strict, "strict", false, "give no points for a lab that calls the product's own solution")
	flags.SetOutput(io.Discard)
	bad := flags.Parse(args)
	if errors.Is(bad, flag.ErrHelp) {
		flags.SetOutput(out)
		flags.PrintDefaults()
		return exitUngraded, nil
	}
	flags.Visit(func(f *flag.Flag) {
		if value := f.Value.String(); value == "" || value == "0" {
			bad = cmp.Or(bad, fmt.Errorf("-%s is %q: give it a value, or leave it out; seeds and counts begin at 1", f.Name, value))
		}
	})
	if bad != nil && slices.ContainsFunc(args, replayFlag.MatchString) {
		return exitUngraded, bad // a mistyped replay keeps the last grade, too
	}
	o.results, o.submission = expandHome(o.results), expandHome(o.submission)
	if err := errors.Join(bad, o.prepareResults()); err != nil {
		return exitUngraded, err
	}
	if o.verbose {
		o.parallel = 1
	}
	labs, err := choose(course, flags.Args())
	if err != nil {
		return exitUngraded, err
	}
	if o.solved, err = solvedSteps(course, *solved); err != nil {
		return exitUngraded, err
	}
	noteFurtherParts(out, flags.Args())
	r, err := o.grade(ctx, labs, out)
	if err != nil {
		return exitUngraded, err
	}
	return r.exitCode(), nil
}

var replayFlag = regexp.MustCompile(`^--?(timeline|verbose)\b`)

// replays reports whether the user wants to look at runs, and not to replace the last grade.
func (o *options) replays() bool { return o.verbose || o.timeline }

// expandHome expands what some shells leave in RESULTS=~/grades.
func expandHome(path string) string {
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(path, "~/") {
		return home + path[1:]
	}
	return path
}
