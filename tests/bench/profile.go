package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/tests/process"
)

// profileDir returns the subdirectory for the profiles of a row, which is named after its title.
func profileDir(dir string, r row) string {
	words := strings.FieldsFunc(r.title(), func(c rune) bool { return strings.ContainsRune(" ,:", c) })
	return filepath.Join(dir, strings.Join(words, "-"))
}

// profile runs a load once more, and saves its profiles in dir.
func profile(ctx context.Context, e entrant, dir string) error {
	ours, ok := e.side.(ourSide)
	if !ok {
		return nil
	}
	if err := e.prepare(ctx, e.side); err != nil {
		return err
	}

	e.afterWrites, e.warmUp = false, 0
	return profileDuring(ctx, ours, dir, e.duration, func() error {
		_, err := e.measure(ctx, e.side)
		return err
	})
}

// profileDuring saves the CPU profiles of our side and of this process, from the start of some work.
// Afterwards it saves the cluster's allocations since its start.
func profileDuring(ctx context.Context, s ourSide, dir string, d time.Duration, work func() error) (err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	own, err := os.Create(filepath.Join(dir, "load.cpu"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, own.Close()) }()
	if err := pprof.StartCPUProfile(own); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	seconds := max(1, int(d.Seconds()))
	defer time.AfterFunc(time.Duration(seconds)*time.Second, pprof.StopCPUProfile).Stop() // before the writes are read back
	var all errgroup.Group
	cluster := s.servers()
	for _, r := range cluster.Roles() {
		if runsStore(cluster, r) && !slices.Contains(cluster.Stores, r) {
			continue // a process records one profile at a time
		}
		all.Go(func() error {
			err := saveProfiles(ctx, r, seconds, dir)
			if err != nil && isGateway(cluster, r) {
				// The gateways of 0.5.0 and earlier serve no profiles.
				fmt.Fprintln(os.Stderr, "bench: going on without a gateway's profile:", err)
				return nil
			}
			return err
		})
	}
	err = work()
	return errors.Join(err, all.Wait())
}

func saveProfiles(ctx context.Context, r *process.Role, seconds int, dir string) error {
	file := filepath.Join(dir, r.Name)
	if err := download(ctx, r, fmt.Sprint("profile?seconds=", seconds), file+".cpu"); err != nil {
		return err
	}
	return download(ctx, r, "allocs", file+".allocs")
}

func download(ctx context.Context, from *process.Role, profile, file string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+from.Status+"/debug/pprof/"+profile, nil)
	if err != nil {
		return err
	}
	response, err := from.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read to the end or given up
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("profile of %s: %s: %s", from.Name, response.Status, bytes.TrimSpace(data))
	}
	return os.WriteFile(file, data, 0o644)
}
