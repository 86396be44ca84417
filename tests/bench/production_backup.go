package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const withoutBackup = "without the backup"

// compareBackup runs puts with the backup job and without it, in turns.
func (p *production) compareBackup(ctx context.Context, s side, callers int) (row, error) {
	l := p.warmLoad("put", callers)
	l.duration *= 2

	runs, err := measure.Alternate(p.pairs, func(i int) (result, error) {
		if i == 0 {
			return p.measureWithBackup(ctx, s, l)
		}
		return l.measure(ctx, s)
	})
	return row{InFlight: callers, Ours: runs[0], Against: withoutBackup, Theirs: runs[1]}, err
}

func (p *production) measureWithBackup(ctx context.Context, s side, l load) (r result, err error) {
	// A run must include a layer, so a short run shortens the interval.
	job, err := process.Start(process.Command{Name: "backup", Dir: p.dir, Path: p.binary, Args: []string{
		"backup", "follow", filepath.Join(p.dir, "chain"), "--rate-limit", "0",
		"--interval", min(max(l.duration, time.Second), backup.DefaultInterval).String(),
		"--client-dir", p.cluster.Path(p.cluster.Hosts[0], "backup"),
		"--state-dir", filepath.Join(p.dir, "backup-state"),
	}})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, job.Exited(), job.Kill()) }()

	// The first line reports the full backup, or the layer with the writes that the job has missed.
	starting, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	if _, err := job.Line(starting); err != nil {
		return r, err
	}
	if err := l.prepare(ctx, s); err != nil {
		return r, err
	}
	l.warmUp = 0

	before, err := job.CPU()
	if err != nil {
		return r, err
	}
	if r, err = l.measure(ctx, s); err != nil {
		return r, err
	}
	after, err := job.CPU()

	r.BackupCPU = (after - before) / time.Duration(r.Ops)
	r.CPU += r.BackupCPU
	return r, err
}
