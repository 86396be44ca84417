package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// control is a minute of a filled cluster and the first minute of an empty one, taken in turns.
type control struct {
	Filled minute `json:"filled"`
	Empty  minute `json:"empty"`
}

// controlTurns is the number of turns in each cluster's minute.
const controlTurns = 30

// ratio returns the filled cluster's rate against the empty one's, or "" without a control.
func (c *control) ratio() string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("%.2f", c.Filled.Rate/c.Empty.Rate)
}

// againstEmpty starts a second cluster of the turn's kind and compares the filled one with it.
func (f filling) againstEmpty(ctx context.Context, filled side, writers []*writer, t *turn) (c *control, err error) {
	dir := filepath.Join(f.dir, "empty")
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	empty, err := f.start(ctx, t.Side, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, empty.close()) }()
	if c, err = f.alternate(ctx, filled, empty, writers); err == nil {
		fmt.Fprintf(f.progress, "%v, in turns, filled: %v\n%v, in turns, empty: %v\n", t, c.Filled, t, c.Empty)
	}
	return c, err
}

// alternate loads two clusters in turns. writers are those of the filled one.
func (f filling) alternate(ctx context.Context, filled, empty side, writers []*writer) (*control, error) {
	f.duration, f.progress = f.minute/controlTurns, io.Discard
	valueSize := writers[0].valueSize
	c, newWriters := &control{newMinute(), newMinute()}, f.writers(valueSize)
	for range controlTurns {
		if err := f.alone(ctx, filled, empty, writers, &c.Filled); err != nil {
			return nil, err
		}
		if err := f.alone(ctx, empty, filled, newWriters, &c.Empty); err != nil {
			return nil, err
		}
	}
	c.Filled.finish(pairSize(valueSize))
	c.Empty.finish(pairSize(valueSize))
	return c, nil
}

// alone loads s and adds the result to sum. It pauses the stores of the other side, which would
// otherwise compact at the expense of s.
func (f filling) alone(ctx context.Context, s, other side, writers []*writer, sum *minute) (err error) {
	defer func() { err = errors.Join(err, measure.Each(other.stores(), (*process.Process).Resume)) }()
	if err := measure.Each(other.stores(), (*process.Process).Pause); err != nil {
		return err
	}
	result, err := f.stretch(ctx, s, writers, 0, "")
	if err == nil {
		sum.add(result.Whole)
	}
	return err
}
