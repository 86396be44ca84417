package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/process"
)

// copying is the plan of the subcommand backup.
type copying struct {
	plan
	parts []string
	sizes []quantity.Size
}

// copyFigures is the subcommand backup.
func copyFigures(ctx context.Context, args []string) (err error) {
	c, err := readCopying(args)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(c.dir, "backup")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	c.dir = dir
	fmt.Println(machine())
	for _, engine := range c.engines {
		if slices.Contains(c.parts, "rates") {
			if err := c.rates(ctx, engine); err != nil {
				return fmt.Errorf("engine %s: %w", engine, err)
			}
		}
		if slices.Contains(c.parts, "sizes") {
			if err := c.growth(ctx, engine); err != nil {
				return fmt.Errorf("engine %s: %w", engine, err)
			}
		}
	}
	return nil
}

func readCopying(args []string) (c copying, err error) {
	flags := flag.NewFlagSet("backup", flag.ExitOnError)
	flags.StringVar(&c.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&c.dir, "dir", "", "where the clusters and backups are kept; a temporary directory if empty")
	engines := flags.String("engines", "badger,pebble", "engines of the stores, one after the other")
	parts := flags.String("parts", "rates,sizes", "what to measure")
	flags.StringVar(&c.only, "only", "", "only the rates whose name contains this")
	sizes := flags.String("sizes", "1GiB,10GiB", "of the backups whose costs are compared")
	flags.IntVar(&c.keys, "keys", 1_000_000, "of the clusters whose rates are measured")
	flags.IntVar(&c.pairs, "pairs", 3, "runs of each side for each rate")
	flags.DurationVar(&c.duration, "duration", 5*time.Second, "of each run of puts")
	_ = flags.Parse(args) // it exits

	c.engines, c.parts, c.valueSize = strings.Split(*engines, ","), strings.Split(*parts, ","), 128
	c.env = []string{"FLOTILLA_SPLIT_QPS_THRESHOLD=0"}
	for text := range strings.SplitSeq(*sizes, ",") {
		var size quantity.Size
		if err := size.UnmarshalText([]byte(text)); err != nil || size < 1<<20 {
			return c, fmt.Errorf("-sizes %q: want sizes from 1MiB on", *sizes)
		}
		c.sizes = append(c.sizes, size)
	}
	if c.pairs < 1 || c.keys < 1000 {
		return c, errors.New("want at least one pair and 1,000 keys")
	}
	c.binary, err = filepath.Abs(c.binary)
	return c, err
}

// finished is a command that has succeeded.
type finished struct {
	output []byte
	took   time.Duration
	cpu    time.Duration // of the command and the cluster
	memory int64         // the command's largest resident set
}

// command runs the binary against a cluster.
func (c copying) command(ctx context.Context, cluster *process.Cluster, args ...string) (f finished, err error) {
	var out, log bytes.Buffer
	cmd := exec.CommandContext(ctx, c.binary, append(args, cluster.Flags()...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "XDG_STATE_HOME="+c.dir), &out, &log
	before, err := cluster.CPU()
	if err != nil {
		return f, err
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return f, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for tick := time.Tick(50 * time.Millisecond); f.took == 0; {
		select {
		case <-tick:
			peak, _ := process.PeakMemory(cmd.Process.Pid) // it may just have ended
			f.memory = max(f.memory, peak)
		case err = <-ended:
			f.took = time.Since(began)
		}
	}
	if err != nil {
		return f, fmt.Errorf("%s: %w: %s", cmd, err, &log)
	}
	after, err := cluster.CPU()
	f.output, f.cpu = out.Bytes(), after-before+cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	return f, err
}

// growth backs up and restores one raw store at each size, with values of 4 KiB.
func (c copying) growth(ctx context.Context, engine string) error {
	for _, size := range c.sizes {
		dir := filepath.Join(c.dir, engine, size.String())
		for _, step := range []string{"backup", "restore"} {
			f, err := c.copyOnce(ctx, engine, dir, step, size)
			if err != nil {
				return err
			}
			perGiB := func(d time.Duration) time.Duration {
				return short(time.Duration(float64(d) * (1 << 30) / float64(size)))
			}
			fmt.Printf("%s, %s of %v: %v and %v CPU per GiB, %d MiB of memory\n", engine, step, size, perGiB(f.took), perGiB(f.cpu), f.memory>>20)
		}
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}

func (c copying) copyOnce(ctx context.Context, engine, dir, step string, size quantity.Size) (_ finished, err error) {
	const valueSize = 4 << 10
	data, backups := filepath.Join(dir, "cluster"), filepath.Join(dir, "backups")
	cluster, err := process.StartCluster(ctx, process.ClusterOptions{Binary: c.binary, Dir: data, Stores: 1, Engine: engine})
	if err != nil {
		return finished{}, err
	}
	defer func() { err = errors.Join(err, cluster.Kill(), os.RemoveAll(data)) }()
	if step == "restore" {
		return c.command(ctx, cluster, "restore", backups)
	}
	kv, err := client.Dial(ctx, cluster.Endpoints(), nil, client.Options{RawOnly: true, Budget: 5 * time.Minute})
	if err != nil {
		return finished{}, err
	}
	defer kv.Close()
	if err := (load{keys: int(size) / valueSize, valueSize: valueSize}).fillInBulk(ctx, &flotilla{client: kv}); err != nil {
		return finished{}, err
	}
	if err := awaitRest(ctx, cluster); err != nil {
		return finished{}, err
	}
	return c.command(ctx, cluster, "backup", "create", backups, "--rate-limit=0")
}

// awaitRest waits until the compactions after a load have ended, which is when a cluster takes less
// than a tenth of a core.
func awaitRest(ctx context.Context, cluster *process.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	before := -time.Hour
	return process.Poll(ctx, time.Second, func() error {
		now, err := cluster.CPU()
		if used := now - before; err == nil && used >= time.Second/10 {
			err = fmt.Errorf("the cluster still takes %v of CPU a second", used)
		}
		before = now
		return err
	})
}
