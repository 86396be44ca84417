package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// These are the times for which garbage collection waits for a command that was killed.
const (
	previewHold = 5 * time.Minute
	writingHold = 24 * time.Hour
)

// Plan determines the changes of an undo. It is the record of the journal.
type Plan struct {
	ID        int64
	Arguments string // that a continued run must repeat

	At        client.Timestamp
	Backup    string // the id; empty for the cluster's history
	Previewed client.Timestamp
	Expiry    time.Time // keys whose deadlines are not later do not return
}

func (p Plan) holdName() string { return fmt.Sprintf("undo-%x", p.ID) }

// arguments returns the flags that determine the changes within the selected keys.
func (o *Options) arguments() (text string) {
	for _, flag := range [][2]string{
		{"at", o.At.String()}, {"from-backup", o.URL}, {"id", o.BackupID}, {"previewed-at", o.PreviewedAt.String()},
	} {
		if flag[1] != "" {
			text += " --" + flag[0] + " " + command.ShellQuote(flag[1])
		}
	}

	if o.Missing {
		text += " --missing"
	}
	if o.NoExpiry {
		text += " --no-expiry"
	}
	if o.Abandon {
		text += " --abandon"
	}
	return text
}

// choosePlan sets j.Plan. For a new undo from a backup, openBackup completes it.
func (j *Job) choosePlan(ctx context.Context) (err error) {
	switch {
	case j.recorded == nil:
	case j.recorded.Arguments == j.o.arguments():
		j.Plan = *j.recorded
		j.notef("continuing the undo that was previewed at %s", command.WallTime(j.Previewed.Time()))
		return nil
	case !j.o.Abandon:
		return command.Advise(command.NotMet("another undo of these keys has not finished"),
			"continue it with"+j.recorded.Arguments+", or give it up with --abandon")
	}

	now, err := j.cluster.Now(ctx)
	if err != nil {
		return err
	}
	j.Plan = Plan{ID: 1 + rand.Int64N(math.MaxInt64), Arguments: j.o.arguments()}
	if j.Previewed, err = j.resolve(ctx, j.o.PreviewedAt, now); err != nil {
		return err
	}
	j.Expiry = expiryTime(j.Previewed)

	if j.o.Abandon {
		j.At = j.lastServed
	} else if j.o.URL == "" {
		j.At, err = j.resolve(ctx, j.o.At, now)
	}
	if j.At > j.Previewed {
		return command.Usage(errors.New("--previewed-at is before --at"))
	}
	return err
}

// resolve returns now for a flag that was not given.
func (j *Job) resolve(ctx context.Context, m command.Moment, now client.Timestamp) (client.Timestamp, error) {
	if !m.Given() {
		return now, nil
	}
	if err := m.CheckClock(ctx, now, j.cluster.Now); err != nil {
		return 0, err
	}

	at, err := m.Resolve(now)
	return min(at, now), err
}

// isRecorded reports whether the journal has the job's own plan, so that keys may have been written.
func (j *Job) isRecorded() bool { return j.recorded != nil && j.recorded.ID == j.ID }

// oldest returns the first snapshot of the cluster that the job reads.
func (j *Job) oldest() client.Timestamp {
	if j.o.URL != "" {
		return j.Previewed
	}
	return j.At
}

// takeHold holds back garbage collection if the user may. The job's safety does not depend on that.
func (j *Job) takeHold(ctx context.Context) (err error) {
	ttl := previewHold
	if j.isRecorded() {
		ttl = writingHold
	}

	j.hold, err = j.cluster.Hold(ctx, j.holdName(), j.oldest(), ttl)
	if command.ExitCode(err) == command.ExitDenied {
		j.notef("you may not hold back garbage collection, so the undo fails if that deletes versions which it needs")
		return nil
	}
	return err
}

// record makes the plan outlast the process. It precedes the first write.
func (j *Job) record(ctx context.Context) error {
	if j.isRecorded() {
		return nil
	}
	if err := j.Forget(ctx); err != nil {
		return err
	}
	if err := j.journal.Append(j.Plan); err != nil {
		return err
	}

	j.recorded = &j.Plan
	if j.hold == nil {
		return nil
	}
	j.hold.Leave()
	return j.takeHold(ctx)
}

// Unfinished reports whether the state directory has an undo of these keys.
func (j *Job) Unfinished() bool { return j.recorded != nil }

// Forget removes that undo and its hold. What it has written stays.
func (j *Job) Forget(ctx context.Context) error {
	if j.recorded == nil {
		return nil
	}
	if err := j.journal.Reset(); err != nil {
		return err
	}

	j.cluster.Release(ctx, j.recorded.holdName())
	j.recorded = nil
	return nil
}

// giveUp ends a recorded plan that can never succeed.
func (j *Job) giveUp(ctx context.Context, cause error) error {
	advice := fmt.Sprintf("the command again with --at %d, which makes a new preview", j.At)
	return cmp.Or(j.Forget(ctx), command.Advise(fmt.Errorf("the undo cannot continue: %w", cause), advice))
}
