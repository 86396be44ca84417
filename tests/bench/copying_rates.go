package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
)

const copyingRegions = 16

// An attempt is one run of one side of a figure.
type attempt func() (result, error)

// rates measures on a raw and a transactional cluster of three stores. The figures that add keys
// come last.
func (c copying) rates(ctx context.Context, engine string) (err error) {
	started := &clusters{plan: c.plan, engine: engine}
	defer func() { err = errors.Join(err, started.close(), os.RemoveAll(filepath.Join(c.dir, engine))) }()
	raw, err := started.raw(ctx, copyingRegions)
	if err != nil {
		return err
	}
	txn, err := started.txn(ctx, copyingRegions)
	if err != nil {
		return err
	}
	file := filepath.Join(c.dir, engine, "rows.csv")
	if err := c.writeTable(file); err != nil {
		return err
	}
	both := []*copied{{c, ctx, raw, raw.(*flotilla), 0}, {c, ctx, txn, txn.flotilla, 0}}
	puts := func() (result, error) { return c.load("put", 256).measure(ctx, raw) }
	compare := func(s *copied, name string, of func(result) float64, ours, theirs attempt) {
		name = fmt.Sprintf("%s, %s, %s", engine, s.side.name(), name)
		if err == nil && strings.Contains(name, c.only) {
			err = c.alternate(name, of, ours, theirs, func() error {
				return errors.Join(awaitRest(ctx, both[0].cluster), awaitRest(ctx, both[1].cluster))
			})
		}
	}
	for _, s := range both {
		compare(s, "backup against a parallel scan", rate, s.backup, s.fastestScan)
		var half float64
		compare(s, "p99 with and without a backup", func(r result) float64 { return float64(r.P99) },
			func() (result, error) { return s.halfLoad(&half, true) }, func() (result, error) { return s.halfLoad(&half, false) })
	}
	for _, s := range both {
		compare(s, "restore against raw puts", rate, s.restore, puts)
		compare(s, "import against raw puts", rate, func() (result, error) {
			return s.perKey("kv", "import", file, "--key", s.freshPrefix()+"{key}")
		}, puts)
	}
	return err
}

// alternate runs both sides in turn, each after a rest, and prints the ratios of adjacent runs.
func (c copying) alternate(name string, of func(result) float64, ours, theirs attempt, rest func() error) error {
	sides := [2]attempt{ours, theirs}
	runs, err := measure.Alternate(c.pairs, func(i int) (result, error) {
		began := time.Now()
		if err := rest(); err != nil {
			return result{}, err
		}
		rested := time.Since(began)

		r, err := sides[i]()
		if err != nil {
			return r, fmt.Errorf("%s: %w", name, err)
		}
		fmt.Fprintf(os.Stderr, "  after a rest of %v: %.0f/s, p99 %v, %v in all\n", short(rested), r.Rate, r.P99, short(time.Since(began)))
		return r, nil
	})
	if err != nil {
		return err
	}

	fmt.Printf("%s: %v", name, row{Ours: runs[0], Theirs: runs[1]}.ratio(of))
	for _, side := range runs {
		fmt.Printf("; %.0f/s", median(side, rate))
		if each := median(side, cpu); each > 0 {
			fmt.Printf(", %v CPU each", time.Duration(each))
		} else {
			fmt.Printf(", p99 %v", median(side, p99))
		}
	}
	fmt.Println()
	return nil
}

// writeTable writes a CSV file with the keys in random order, and values of letters.
func (c copying) writeTable(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	out, random := bufio.NewWriter(file), rand.New(rand.NewPCG(1, 1))
	fmt.Fprintln(out, "key,value")
	for _, k := range random.Perm(c.keys) {
		letters := value(c.valueSize, k, 0, random)
		for i, b := range letters {
			letters[i] = 'a' + b%26
		}
		fmt.Fprintf(out, "%s,%s\n", key(k), letters)
	}
	return errors.Join(out.Flush(), file.Close())
}

// copied is a filled cluster.
type copied struct {
	copying
	ctx  context.Context
	side side
	*flotilla
	prefixes int
}

func (s *copied) freshPrefix() string {
	s.prefixes++
	return fmt.Sprintf("copy%d/", s.prefixes)
}

// perKey runs a command that goes through all keys. Its start counts too.
func (s *copied) perKey(args ...string) (result, error) {
	f, err := s.command(s.ctx, s.cluster, args...)
	return result{Rate: float64(s.keys) / f.took.Seconds(), CPU: f.cpu / time.Duration(s.keys)}, err
}

// create returns the arguments of a backup into an empty directory.
func (s *copied) create() ([]string, error) {
	dir := filepath.Join(s.dir, "backups")
	return []string{"backup", "create", dir, "--prefix=bench/"}, os.RemoveAll(dir)
}

func (s *copied) backup() (result, error) {
	args, err := s.create()
	if err != nil {
		return result{}, err
	}
	return s.perKey(append(args, "--rate-limit=0")...)
}

func (s *copied) restore() (result, error) {
	if _, err := s.backup(); err != nil {
		return result{}, err
	}
	return s.perKey("restore", filepath.Join(s.dir, "backups"), "--to-prefix", s.freshPrefix()+"bench/")
}

// fastestScan reads all keys with 4 and with 16 scans at a time.
func (s *copied) fastestScan() (best result, err error) {
	for _, parallel := range []int{4, copyingRegions} {
		var group errgroup.Group
		var rows atomic.Int64
		before, err := takeMeter(s.ctx, s.flotilla)
		if err != nil {
			return best, err
		}
		group.SetLimit(parallel)
		for i := range copyingRegions {
			group.Go(func() error {
				return s.scanAll(client.Scan{From: key(i * s.keys / copyingRegions), To: key((i + 1) * s.keys / copyingRegions)}, &rows)
			})
		}
		if err := group.Wait(); err != nil || rows.Load() != int64(s.keys) {
			return best, errors.Join(err, fmt.Errorf("the scans have read %d rows", rows.Load()))
		}
		took := time.Since(before.at)
		after, err := allCPU(s.flotilla)
		if err != nil {
			return best, err
		}
		if rate := float64(s.keys) / took.Seconds(); rate > best.Rate {
			best = result{Rate: rate, CPU: (after - before.cpu) / time.Duration(s.keys)}
		}
	}
	return best, nil
}

func (s *copied) scanAll(scan client.Scan, rows *atomic.Int64) error {
	if s.side.name() == "raw" {
		pairs, err := s.client.Scan(s.ctx, scan)
		rows.Add(int64(len(pairs)))
		return err
	}
	return s.client.View(s.ctx, func(tx *client.Tx) error {
		var n int64
		defer func() { rows.Add(n) }()
		for _, err := range tx.Range(s.ctx, scan) {
			if n++; err != nil {
				return err
			}
		}
		return nil
	})
}

// halfLoad puts keys at half the cluster's capacity, which the first call measures. A backup at its
// default rate may run during the whole load.
func (s *copied) halfLoad(half *float64, withBackup bool) (result, error) {
	if *half == 0 {
		full, err := s.puts(0)
		if *half = full.Rate / 2; err != nil {
			return full, err
		}
	}
	if !withBackup {
		return s.puts(*half)
	}
	ctx, stop := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() {
		for {
			args, err := s.create()
			if err == nil {
				_, err = s.command(ctx, s.cluster, args...)
			}
			if err != nil {
				ended <- err
				return
			}
		}
	}()
	r, err := s.puts(*half)
	select {
	case failure := <-ended:
		stop()
		return r, failure
	default:
		stop()
		<-ended
		return r, err
	}
}

// puts overwrites the cluster's keys at a rate, or as fast as possible for 0.
func (s *copied) puts(rate float64) (result, error) {
	l := s.load("put", 256)
	l.rate = rate
	r, err := l.measure(s.ctx, s.side)
	r.CPU = 0 // it would lack the backup's
	return r, err
}
