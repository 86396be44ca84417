package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

const (
	// startLimit is how long a test binary may take to reach its first run. The judge limits the runs.
	startLimit = 2 * time.Minute

	outputBytes = 1 << 20
)

// runStep runs one step in a new process. The recording is nil unless a timeline was asked for.
func (o *options) runStep(ctx context.Context, binary, id string, out io.Writer) (r judge.Result, recording *timeline.Recording) {
	file := filepath.Join(filepath.Dir(binary), id+".json")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(startLimit, func() {
		if _, err := os.Stat(file); err != nil {
			cancel()
		}
	}).Stop()

	test := exec.CommandContext(ctx, binary, "-test.run=^TestSteps$/^"+regexp.QuoteMeta(id)+"$", "-test.timeout=0", "-result="+file,
		fmt.Sprint("-seed=", o.seed), fmt.Sprint("-first=", o.first), fmt.Sprint("-runs=", o.runs), fmt.Sprint("-story=", o.verbose && !o.timeline))
	test.Env = append(os.Environ(), "TMPDIR="+filepath.Dir(binary)) // removed even if the process is killed
	var output tail
	test.Stdout, test.WaitDelay = &output, time.Second
	if o.verbose {
		test.Stdout = io.MultiWriter(&output, out)
	}
	if o.timeline {
		recording = timeline.NewRecording(test.Stdout, func(line string) {
			if o.verbose { // not by -story, whose lines would pass for the solution's
				fmt.Fprintln(out, "  |", line)
			}
		})
		test.Stdout, test.Args = recording, append(test.Args, "-mark="+recording.Mark())
	}
	test.Stderr = test.Stdout
	ended := test.Run()
	if o.timeline {
		recording.Flush()
	}

	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err == nil && (r.Reason != "" || r.Verdict == judge.Passed && ended == nil) {
		return r, recording
	}
	r.Seed = cmp.Or(r.Seed, o.seed, o.first, 1)
	r.Verdict, r.Reason = judge.Crash(string(output))
	switch {
	case r.Reason != "":
	case test.ProcessState.ExitCode() < 0 && ctx.Err() == nil:
		r.Verdict, r.Reason = judge.TooSlow, fmt.Sprintf("the machine did not let the test's process run to its end (%v): it may be short of memory", ended)
	default:
		r.Reason = fmt.Sprintf("the test's process ended without a verdict (%v): look for os.Exit, log.Fatal, or an init that never returns\n%s",
			cmp.Or(ended, fmt.Errorf("exit status 0")), output[max(0, len(output)-2000):])
	}
	return r, recording
}

// tail keeps at least the last outputBytes of a process's output.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	if *t = append(*t, p...); len(*t) > 2*outputBytes {
		*t = append((*t)[:0], (*t)[len(*t)-outputBytes:]...)
	}
	return len(p), nil
}
