package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

func main() {
	dir := flag.String("dir", "hints", "the directory of the hints")
	step := flag.String("step", "", "the step, such as 2a.1")
	level := flag.String("level", "1", "how many hints to print")
	flag.Parse()
	if err := run(os.DirFS(*dir), *step, *level, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "hint:", err)
		os.Exit(2)
	}
}

func run(dir fs.FS, step, level string, out io.Writer) error {
	if step = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(step)), "lab"); step == "" {
		return errors.New("name a step, as in: make hint STEP=2a.1")
	}
	wanted, err := strconv.Atoi(level)
	if err != nil || wanted < 1 {
		return fmt.Errorf("LEVEL is %q: give the number of hints to print, such as LEVEL=2", level)
	}
	hints, err := hintsFor(dir, step)
	if err != nil {
		return err
	}
	for i, hint := range hints[:min(wanted, len(hints))] {
		fmt.Fprintf(out, "Hint %d of %d for step %s:\n   %s\n\n", i+1, len(hints), step, strings.TrimSpace(hint))
	}
	if wanted < len(hints) {
		fmt.Fprintf(out, "For the next hint: make hint STEP=%s LEVEL=%d\n", step, wanted+1)
	} else {
		fmt.Fprintf(out, "That was the last hint. To see what your code does: make lab%s TIMELINE=1\n", step)
	}
	return nil
}
