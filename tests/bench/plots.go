package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/flotillakv/flotilla/tests/bench/internal/plot"
)

// plots are the manual's charts. NAME.svg is drawn from NAME.csv.
var plots = map[string]func(plot.Data) []byte{
	"throughput": plot.Bars,
	"sustained":  func(d plot.Data) []byte { return plot.Lines(d, "minute") },
	"zones":      plot.Bars,
	"pauses":     plot.Bars,
}

// drawPlots is the subcommand that draws the manual's charts from saved results.
func drawPlots(_ context.Context, args []string) error {
	flags := flag.NewFlagSet("plots", flag.ExitOnError)
	results := flags.String("results", "tests/bench/results", "directory with the files that -csv has written")
	images := flags.String("images", "docs/images", "directory for the charts")
	_ = flags.Parse(args) // it exits
	if flags.NArg() > 0 {
		return errors.New("want no arguments: -results and -images name the directories")
	}

	for name := range plots {
		svg, err := drawPlot(*results, name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(*images, name+".svg"), svg, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func drawPlot(results, name string) ([]byte, error) {
	file := filepath.Join(results, name+".csv")
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	d, err := plot.Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return plots[name](d), nil
}
