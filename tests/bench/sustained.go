package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/quantity"
)

// filling says how clusters are filled, one after the other.
type filling struct {
	binary     string
	dir        string
	sides      []string
	valueSizes []int
	inFlight   int
	duration   time.Duration // of each stretch
	minute     time.Duration // of each row; tests have less time
	data       quantity.Size // keys and values of a replica, at most
	half       bool
	control    bool
	production bool
	output     string
	csv        string
	progress   io.Writer
}

// sustained is the sub-command: it fills the sides in turn and reports each minute.
func sustained(ctx context.Context, args []string) (err error) {
	f, err := readFilling(args)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(f.dir, "sustained")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	f.dir = dir
	if err := f.checkSpace(); err != nil {
		return err
	}
	r := fillReport{Machine: machine(), GOMAXPROCS: runtime.GOMAXPROCS(0), InFlight: f.inFlight, Data: f.data, Seconds: f.duration.Seconds()}
	r.Production = f.production
	for _, size := range f.valueSizes {
		for _, name := range f.sides {
			if ctx.Err() != nil {
				break
			}
			t := turn{Side: name, ValueSize: size}
			if failed := f.turn(ctx, &t); failed != nil {
				t.Error = failed.Error()
				err = errors.Join(err, fmt.Errorf("%v: failed, see above", t))
				fmt.Fprintf(f.progress, "%v: %v\n", t, failed)
			}
			t.Warnings = t.diskWarnings()
			t.printWarnings(f.progress)
			r.Turns = append(r.Turns, t)
			if f.output != "" { // after each turn, because the next may take an hour
				err = errors.Join(err, writeJSON(f.output, r))
			}
		}
	}
	r.print(os.Stdout)
	return errors.Join(err, writeCSV(f.csv, r.chart()))
}

func readFilling(args []string) (f filling, err error) {
	f.minute, f.progress = time.Minute, os.Stderr
	flags := flag.NewFlagSet("sustained", flag.ExitOnError)
	flags.StringVar(&f.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&f.dir, "dir", "", "where the clusters keep their data while they are measured; a temporary directory if empty")
	sides := flags.String("sides", "badger,pebble,etcd", "clusters to fill, in this order: ours by the engine of its stores, and etcd")
	valueSizes := flags.String("value-sizes", "128,1024,16384", "bytes of a value; each side starts empty for each of them")
	flags.IntVar(&f.inFlight, "inflight", 256, "puts under way at once")
	flags.DurationVar(&f.duration, "duration", 10*time.Minute, "of each side with each value size at its full rate, and again at half of it")
	flags.TextVar(&f.data, "data", quantity.Size(4<<30), "`size` of the keys and values of a replica; when it has them all puts overwrite")
	flags.BoolVar(&f.half, "half", true, "our sides go on at half of the measured rate, whatever the answers take")
	flags.BoolVar(&f.control, "control", true, "after the full rate, our sides take turns with an empty cluster for a minute each")
	flags.BoolVar(&f.production, "production", false,
		"fill the production cluster with transactional keys, and give etcd TLS; otherwise keys are raw, without TLS")
	flags.StringVar(&f.output, "o", "", "file for the result as JSON")
	flags.StringVar(&f.csv, "csv", "", csvUsage)
	_ = flags.Parse(args) // it exits

	f.sides = strings.Split(*sides, ",")
	for _, s := range f.sides {
		if s != "badger" && s != "pebble" && s != "etcd" {
			return f, fmt.Errorf("-sides %q: want badger, pebble or etcd", *sides)
		}
	}
	for _, s := range strings.Split(*valueSizes, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < minValueSize || n > maxValueSize {
			return f, fmt.Errorf("-value-sizes %q: want numbers from %d to %d", *valueSizes, minValueSize, maxValueSize)
		}
		if keys := f.keys(n); keys < f.inFlight || keys > keySpace {
			return f, fmt.Errorf("-data %d is %d keys with values of %d bytes: want one for each put in flight and at most %d", f.data, keys, n, keySpace)
		}
		f.valueSizes = append(f.valueSizes, n)
	}
	if f.inFlight < 1 || f.duration < time.Second || flags.NArg() > 0 {
		return f, errors.New("want at least one put in flight and one second, and no arguments")
	}
	f.binary, err = filepath.Abs(f.binary)
	return f, err
}

// keys is how many a replica may hold.
func (f filling) keys(valueSize int) int { return int(f.data) / pairSize(valueSize) }

func pairSize(valueSize int) int { return len(key(0)) + valueSize }

func writeJSON(file string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}
