package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// listedPairs is a client whose list returns fixed pairs.
type listedPairs struct {
	sizeClient
	pairs []client.Pair
}

func (l listedPairs) list(_ context.Context, _ int, _ bool, visit func(key, value []byte) error) error {
	for _, p := range l.pairs {
		if err := visit(p.Key, p.Value); err != nil {
			return err
		}
	}
	return nil
}

func TestTheCheckOfAllKeysFindsEveryDifference(t *testing.T) {
	want := newContents(dataset{keys: 2})
	want.versions[0].stamp, want.versions[1].stamp = 7, 7
	pair := func(i int, stamp int64) client.Pair {
		return client.Pair{Key: []byte(want.key(i)), Value: want.value(i, stamp)}
	}
	check := func(pairs ...client.Pair) error {
		c := &sizeCluster{contents: want.clone(), client: listedPairs{pairs: pairs}}
		return c.checkAll(t.Context())
	}
	damaged := pair(1, 7)
	damaged.Value[1000]++

	assert.NoError(t, check(pair(0, 7), pair(1, 7)))
	assert.ErrorContains(t, check(pair(0, 7)), "has 1 keys of 2")
	assert.ErrorContains(t, check(pair(1, 7)), "is in the place of")
	assert.ErrorContains(t, check(pair(0, 7), pair(1, 7), pair(2, 7)), "follows the last key")
	assert.ErrorContains(t, check(pair(0, 7), pair(1, 6)), "has the stamp 6")
	assert.ErrorContains(t, check(pair(0, 7), damaged), "never written")
}

func TestGoalsFindTheirBaselinesInEarlierRuns(t *testing.T) {
	objects, beyond := sizeStates[0], sizeStates[2]
	rates := func(name string, each ...float64) (runs []values) {
		for _, rate := range each {
			runs = append(runs, values{{name, rate}})
		}
		return runs
	}
	printed := func(r *sizeReport, state sizeState) string {
		var text strings.Builder
		r.print(&text, state)
		return text.String()
	}
	file := filepath.Join(t.TempDir(), "figures.json")

	first, err := openSizeReport(sizePlan{scale: 1, output: file})
	require.NoError(t, err)
	require.NoError(t, first.add(objects, "gets", [][]values{rates("a second", 10, 40, 20), rates("a second", 5, 20, 40)}))
	require.NoError(t, first.add(objects, "load", [][]values{rates("seconds", 3), rates("seconds", 2)}))
	require.NoError(t, first.add(beyond, "restore", [][]values{rates("MiB a second", 10)}))
	assert.Contains(t, printed(first, objects), "at least 1.5× etcd: 2.00, met")
	assert.Contains(t, printed(first, objects), "at most 0.9× etcd: 1.50, MISSED")
	assert.Contains(t, printed(first, beyond), "at least 2× before: not compared")

	second, err := openSizeReport(sizePlan{scale: 1, output: file, before: file})
	require.NoError(t, err)
	require.NoError(t, second.add(beyond, "gets", [][]values{rates("a second", 15)}))
	require.NoError(t, second.add(beyond, "restore", [][]values{rates("MiB a second", 30)}))
	assert.Contains(t, printed(second, beyond), "at least 0.8× the state objects: 0.75, MISSED")
	assert.Contains(t, printed(second, beyond), "at least 2× before: 3.00, met")

	_, err = openSizeReport(sizePlan{scale: 0.5, before: file})
	assert.ErrorContains(t, err, "has figures of -scale 1")
}

func TestOneClusterGoesOnWhenTheOtherFails(t *testing.T) {
	ours, theirs := &sizeCluster{}, &sizeCluster{}
	r := &sizeRun{clusters: []*sizeCluster{ours, theirs}}

	calls := 0
	runs, failures := r.alternate(t.Context(), 3, func(c *sizeCluster) (values, error) {
		calls++
		if c == theirs && calls > 2 {
			return nil, errors.New("out of memory")
		}
		return values{{"seconds", float64(calls)}}, nil
	})

	assert.Equal(t, []float64{1, 3, 5}, runsOf(runs[0], "seconds"))
	assert.Empty(t, runs[1])
	assert.NoError(t, failures[0])
	assert.Error(t, failures[1])
}

func TestOnlyUnexpectedEndsCountAsDeaths(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the meters need Linux")
	}
	s := newSupervisor()
	defer func() { assert.NoError(t, s.close()) }()

	p, err := s.start(process.Command{Name: "store-1", Dir: t.TempDir(), Path: "sleep", Args: []string{"600"}})
	require.NoError(t, err)
	require.NoError(t, p.Kill())
	wait.Until(t, "the process runs again", func() bool { return s.read().memory["store"] > 0 })

	_, err = s.crashAll()
	require.NoError(t, err)
	s.tick()
	assert.Equal(t, map[string]int{"store-1 was killed": 1}, s.readDeaths())
}

func TestCgroupsAreFoundInBothVersions(t *testing.T) {
	both, err := findCgroup("/root", "4:memory:/a/b\n1:cpu,cpuacct:/\n0::/c\n")
	require.NoError(t, err)
	assert.Equal(t, &cgroups{parent: "/root/memory/a/b"}, both)

	unified, err := findCgroup("/root", "0::/c\n")
	require.NoError(t, err)
	assert.Equal(t, &cgroups{parent: "/root/c", unified: true}, unified)

	_, err = findCgroup("/root", "1:cpu:/\n")
	assert.Error(t, err)
}

func TestSizePlanRejectsBadFlags(t *testing.T) {
	for flags, complaint := range map[string]string{
		"-states huge":   `"huge" is not among objects`,
		"-tasks gets,no": `"no" is not among load`,
		"-scale 2":       "want 0.005 to 1",
		"-pairs 0":       "at least one pair",
		"-nodes 0":       "nodes",
	} {
		_, err := readSizePlan(strings.Fields(flags))
		assert.ErrorContains(t, err, complaint, flags)
	}

	assert.ErrorContains(t, sizePlan{dir: os.TempDir()}.checkSpace(1<<60), "MiB free")
}
