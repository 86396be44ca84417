package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/etcdstore"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	gatewayMemoryGoal = 512 << 20

	// linearListing is how much longer a key may take in the long list than in the short one. With
	// ten times the keys, quadratic paging would approach 10.
	linearListing = 1.5

	importedRegion = 256 << 20 // the size into which stores split by default
	listedValue    = 128       // bytes
	writeSpace     = 8 << 30   // of the disk, for what the loads write
)

var largeEtcdLoads = []etcdLoad{
	{"gets", "get", 256, rateAtLeast(0.5)},
	{"puts", "put", 256, rateAtLeast(0.5)},
	{"txns", "txn", 256, rateAtLeast(0.5)},
}

// etcdGrowth compares a large keyspace with a small one. Its arrays have the large one first.
type etcdGrowth struct {
	etcdPlan
	sizes  [2]quantity.Size
	listed [2]int
	page   int64

	snapshot quantity.Size
}

// etcdLarge is the subcommand etcd-large.
func etcdLarge(ctx context.Context, args []string) error {
	g := &etcdGrowth{}
	g.env = []string{noLoadSplits}
	names := "list, " + loadNames(largeEtcdLoads)

	flags := g.flags("etcd-large", 4<<10)
	g.addPairFlags(flags, names)
	flags.TextVar(&g.sizes[0], "large", quantity.Size(16<<30), "`size` of the large keyspace's keys and values")
	flags.TextVar(&g.sizes[1], "small", quantity.Size(1<<30), "`size` of the small keyspace's keys and values")
	flags.IntVar(&g.listed[0], "long-list", 1_000_000, "keys of the long list")
	flags.IntVar(&g.listed[1], "short-list", 100_000, "keys of the short list")
	flags.Int64Var(&g.page, "page", 500, "keys of a page")
	flags.DurationVar(&g.rest, "rest", time.Minute, "the longest wait for a cluster to become idle after its import")
	flags.TextVar(&g.snapshot, "snapshot", quantity.Size(0), "only save and import a snapshot of this `size`")

	return g.execute(flags, args, func() error {
		if g.snapshot > 0 {
			return g.measureSnapshot(ctx)
		}

		loads, list := g.choose(largeEtcdLoads), g.selected.MatchString("list")
		keys := [2]int{int(g.sizes[0]) / pairSize(g.valueSize), int(g.sizes[1]) / pairSize(g.valueSize)}
		fewest := min(keys[0], keys[1], g.listed[0], g.listed[1])
		if g.pairs < 1 || g.page < 1 || fewest < txnKeys || len(loads) == 0 && !list {
			return fmt.Errorf("want a pair, a page, %d keys in each keyspace, and a -run among %s", txnKeys, names)
		}
		if len(loads) == 0 {
			return g.compareLists(ctx)
		}

		if err := g.checkSpace(); err != nil {
			return err
		}
		if list {
			if err := g.compareLists(ctx); err != nil {
				return err
			}
		}
		return g.compareSizes(ctx, loads, keys)
	})
}

func (g *etcdGrowth) checkSpace() error {
	need := int64(g.sizes[0]+g.sizes[1])*3/2 + writeSpace
	free, err := freeSpace(g.dir)
	if err == nil && free < need {
		err = fmt.Errorf("the clusters may take %d MiB, and %s has %d MiB free: choose less -large or another -dir",
			need>>20, g.dir, free>>20)
	}
	return err
}

// withClusters fills two clusters of one store each, uses them, and prints the gateways' memory.
func (g *etcdGrowth) withClusters(
	ctx context.Context, labels [2]string, keys [2]int, valueSize int, use func([2]*etcdAPI) error,
) (err error) {
	var both [2]*etcdAPI
	for i := range both {
		if both[i], err = g.start(ctx, labels[i], 1); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, both[i].close()) }()

		if err := g.fill(ctx, both[i], keys[i], valueSize); err != nil {
			return fmt.Errorf("%s: import: %w", labels[i], err)
		}
	}

	resting, cancel := context.WithTimeout(ctx, g.rest)
	defer cancel()
	for _, a := range both {
		if err := awaitRest(resting, a.cluster); err != nil {
			fmt.Printf("%s: not known to be idle after %v\n", a.name(), g.rest)
		}
	}

	err = use(both)
	for _, a := range both {
		peak, failed := process.PeakMemory(a.gateway().PID())
		if failed != nil {
			return errors.Join(err, failed)
		}
		fmt.Printf("%s: the gateway's peak memory is %d MiB, under %d: %s\n",
			a.name(), peak>>20, gatewayMemoryGoal>>20, verdict(peak < gatewayMemoryGoal))
	}
	return err
}

func importedRegions(keys, valueSize int) int { return 1 + keys*pairSize(valueSize)/importedRegion }

// fill imports the keys, which writes each value once. Puts would also write it to the journal.
func (g *etcdGrowth) fill(ctx context.Context, a *etcdAPI, keys, valueSize int) error {
	if err := a.split(ctx, keys, importedRegions(keys, valueSize)); err != nil {
		return err
	}
	target, err := etcdstore.BeginImport(ctx, a.rows)
	if err != nil {
		return err
	}

	begin, random := time.Now(), newWorker(0).rand
	for i := range keys {
		revision := int64(i + 2)
		err := target.AddKey(ctx, &mvccpb.KeyValue{
			Key: key(i), Value: value(valueSize, i, 0, random),
			CreateRevision: revision, ModRevision: revision, Version: 1,
		})
		if done := i + 1; err == nil && (done == keys || done%(spaceReserve/2/pairSize(valueSize)) == 0) {
			fmt.Fprintf(os.Stderr, "%s: %d of %d keys imported in %v\n", a.name(), done, keys, short(time.Since(begin)))
			err = filling{dir: g.dir}.checkReserve()
		}
		if err != nil {
			return err
		}
	}
	if err := target.Finish(ctx, int64(keys+1)); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return errors.Join(a.awaitRow(ctx, key(0)), a.gateway().WaitEtcd(ctx))
}

func (g *etcdGrowth) compareSizes(ctx context.Context, loads []etcdLoad, keys [2]int) error {
	g.keys = keys[0]
	return g.withClusters(ctx, [2]string{"large", "small"}, keys, g.valueSize, func(both [2]*etcdAPI) error {
		fmt.Printf("\n%d MiB against %d MiB:\n", g.sizes[0]>>20, g.sizes[1]>>20)
		return g.report(ctx, loads, importedRegions(keys[0], g.valueSize), func(e etcdLoad) (row, error) {
			large := g.load(e.op, e.inFlight)
			small := large
			small.keys = keys[1]
			return g.compareWarm(ctx, entrant{both[0], large}, entrant{both[1], small})
		})
	})
}

// listing has the times of one list.
type listing struct{ firstPage, whole time.Duration }

func (g *etcdGrowth) compareLists(ctx context.Context) error {
	labels := [2]string{"long-list", "short-list"}
	return g.withClusters(ctx, labels, g.listed, listedValue, func(both [2]*etcdAPI) error {
		runs, err := measure.Alternate(g.pairs, func(i int) (listing, error) {
			return g.list(ctx, both[i].at(0), g.listed[i])
		})
		if err != nil {
			return err
		}

		var perKey [2][]time.Duration
		for i, keys := range g.listed {
			first := measure.Column(runs[i], func(l listing) time.Duration { return l.firstPage })
			whole := measure.Column(runs[i], func(l listing) time.Duration { return l.whole })
			perKey[i] = measure.Column(whole, func(d time.Duration) time.Duration { return d / time.Duration(keys) })
			fmt.Printf("%d keys in pages of %d: %v, of which the first page %v; %v a key\n",
				keys, g.page, short(measure.Median(whole)), short(measure.Median(first)), measure.Median(perKey[i]))
		}

		ratio := measure.Ratio(perKey[0], perKey[1])
		fmt.Printf("time for a key x %v, at most %g: %s\n", ratio, linearListing, verdict(ratio.Median <= linearListing))
		return nil
	})
}

// list reads all keys at the revision of the first page, as Kubernetes does, and checks each count.
// A put precedes each page and is not timed. So a list cannot reuse the counts of an earlier one,
// and its later pages read an old revision.
func (g *etcdGrowth) list(ctx context.Context, c *clientv3.Client, keys int) (l listing, _ error) {
	from, revision := string(key(0)), int64(0)
	for seen := 0; seen < keys; {
		if _, err := c.Put(ctx, string(key(0)), ""); err != nil {
			return l, err
		}

		begin := time.Now()
		page, err := c.Get(ctx, from, clientv3.WithFromKey(), clientv3.WithLimit(g.page), clientv3.WithRev(revision))
		if err != nil {
			return l, err
		}
		l.whole += time.Since(begin)
		if revision == 0 {
			revision, l.firstPage = page.Header.Revision, l.whole
		}

		left := int64(keys - seen)
		if page.Count != left || int64(len(page.Kvs)) != min(left, g.page) {
			return l, fmt.Errorf("a page has %d keys and counts %d, while %d are left", len(page.Kvs), page.Count, left)
		}
		seen += len(page.Kvs)
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	return l, nil
}
