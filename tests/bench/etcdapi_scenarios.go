package main

import (
	"context"

	"github.com/flotillakv/flotilla/tests/process"
)

// A scenario is a load of the subcommand etcd, with the figures that it yields.
type scenario struct {
	name     string
	readings []reading

	// It has one of these two.
	run  oneRun // on our side and on etcd
	ours runner // compares our side with itself, or with nothing

	main    bool // -main selects it
	ceiling bool // the empty server runs it too
	through endpoints
	distant bool // the links between hosts are delayed
	crowded bool // it has further applications
	long    bool // it runs once, unless -pairs is given
}

type (
	oneRun func(context.Context, target) (result, error)
	runner func(context.Context, experiment) (row, error)
)

// scenarios has the reads first, while most keys have one version. The idle keyspaces come last in
// their cluster, because they stay.
var scenarios = []scenario{
	{name: "idle", long: true, run: idle, readings: []reading{special(coreShare).within(4.7)}},
	{name: "one-get", main: true, ceiling: true, run: requests("get", 1), readings: withCPU(perSecond.atLeast(2), medianTime)},
	{name: "gets-16", main: true, ceiling: true, run: requests("get", 16), readings: withCPU(perSecond.atLeast(2))},
	{name: "gets", main: true, ceiling: true, run: requests("get", 256), readings: withCPU(
		perSecond.atLeast(1.4), serversCPU.atMost(0.5),
	)},
	{name: "page", run: requests("scan", 1), readings: withCPU(perSecond)},
	{name: "open-watches", main: true, run: openWatches, readings: withCPU(serversCPU.atMost(1.5))},
	{name: "one-put", main: true, ceiling: true, run: requests("put", 1), readings: withCPU(perSecond.atLeast(1.1), medianTime)},
	{name: "puts-16", main: true, ceiling: true, run: requests("put", 16), readings: withCPU(perSecond.atLeast(2.2))},
	{name: "puts", main: true, ceiling: true, run: requests("put", 256), readings: withCPU(
		perSecond.atLeast(2), serversCPU.atMost(0.5),
	)},
	{name: "txns", run: requests("txn", 256), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "kubernetes", main: true, run: likeKubernetes, readings: kubernetesReadings(0.7, 1)},
	{name: "locks", run: takeLocks, readings: withCPU(perSecond.atLeast(1))},
	{name: "resume-watches", main: true, run: resumeWatches, readings: withCPU(totalTime, serversCPU.atMost(1.5))},
	{name: "one-update", main: true, ceiling: true, run: updatesOf5KiB(1), readings: withCPU(perSecond.atLeast(1.4), serversCPU)},
	{name: "updates", main: true, ceiling: true, run: updatesOf5KiB(256), readings: withCPU(perSecond.atLeast(1.6), serversCPU)},
	{name: "serial-small", ours: serialCosts(900), readings: serialReadings()},
	{name: "serial-large", ours: serialCosts(10_000), readings: serialReadings()},

	{name: "single-one-get", through: leadingHost, run: requests("get", 1), readings: withCPU(medianTime)},
	{name: "single-gets", through: leadingHost, run: requests("get", 256), readings: withCPU(perSecond)},
	{name: "single-one-put", through: leadingHost, run: requests("put", 1), readings: withCPU(medianTime)},
	{name: "single-puts-16", through: leadingHost, run: requests("put", 16), readings: withCPU(perSecond)},
	{name: "single-puts", through: leadingHost, run: requests("put", 256), readings: withCPU(perSecond)},
	{name: "event-here", through: leadingHost, run: putsUntilEvents(false), readings: withCPU(medianTime)},
	{name: "event-elsewhere", through: leadingHost, run: putsUntilEvents(true), readings: withCPU(medianTime.within(30))},

	{name: "backup", ours: putsWithBackup, readings: withCPU(perSecond)},
	{name: "renewals", long: true, run: renewLeases, readings: []reading{
		allProcessesCPU.atMost(1), serversCPU.atMost(1), special(lostLeases).within(0),
	}},
	{name: "revocations", long: true, run: revokeLeases, readings: withCPU(totalTime)},
	{name: "first-write", run: firstWrite, readings: []reading{special(firstWriteTime), special(hibernated)}},
	{name: "host-stops", long: true, ours: loseHost(stopInOrder), readings: []reading{
		special(longestPause).within(500), special(failedWrites).within(0),
	}},
	{name: "host-dies", long: true, ours: loseHost((*process.Process).Kill), readings: []reading{
		special(longestPause).within(3000), special(failedWrites),
	}},
	{name: "host-freezes", long: true, ours: loseHost((*process.Process).Pause), readings: []reading{
		special(longestPause).within(3000), special(failedWrites),
	}},

	{name: "list-pages", run: listObjects(inPages), readings: withCPU(serversCPU.atMost(2))},
	{name: "list-keys", run: listObjects(onlyKeys), readings: withCPU(serversCPU.atMost(5))},
	{name: "list-count", run: listObjects(onlyCount), readings: withCPU(serversCPU.atMost(5))},
	{name: "old-unchanged", run: oldGets(unchangedKey), readings: withCPU(serversCPU.atMost(5))},
	{name: "old-changed", run: oldGets(changedKey), readings: withCPU(serversCPU)},
	{name: "large-updates", run: largeUpdates, readings: withCPU(
		perSecond.atLeast(1), special(diskBytes), special(dirtiedBytes).atMost(2.5),
	)},

	{name: "queue-head", ours: againstFresh("queue", drainedQueue, findQueueHead), readings: withCPU(serversCPU.atMost(2))},
	{name: "aged-gets", ours: agedRequests("lone-get"), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "aged-scans", ours: againstFresh("keys", churnedKeys, shortScans), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "aged-puts", ours: agedRequests("put"), readings: withCPU(perSecond.atLeast(0.8))},

	{name: "idle-keyspaces", long: true, ours: idleKeyspaces, readings: []reading{
		special(storeRequests).within(400), special(coreShare),
	}},

	{name: "neighbour-leaks", crowded: true, through: leadingHost, ours: besideNeighbour(leaksClients), readings: neighbourReadings},
	{name: "neighbour-freezes", crowded: true, through: leadingHost, ours: besideNeighbour(freezesWatchers), readings: neighbourReadings},
	{name: "neighbour-lists", crowded: true, through: leadingHost, ours: besideNeighbour(listsAlways), readings: neighbourReadings},
	{name: "neighbour-freezes-page", crowded: true, through: leadingHost, ours: largePage(freezesWatchers), readings: pageReadings},
	{name: "neighbour-lists-page", crowded: true, through: leadingHost, ours: largePage(listsAlways), readings: pageReadings},

	{name: "distant-one-put", main: true, distant: true, run: requests("put", 1), readings: withCPU(medianTime.atMost(1.1))},
	{name: "distant-single-puts-16", main: true, distant: true, through: leadingHost, run: requests("put", 16), readings: withCPU(
		perSecond.atLeast(1),
	)},
	{name: "distant-follower-puts-16", main: true, distant: true, through: followingHost, run: requests("put", 16), readings: withCPU(
		perSecond.atLeast(1),
	)},
	{name: "distant-puts-16", distant: true, run: requests("put", 16), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "distant-kubernetes", distant: true, run: likeKubernetes, readings: kubernetesReadings(1.3, 1.5)},
	{name: "distant-locks", distant: true, run: takeLocks, readings: withCPU(perSecond.atLeast(1))},
}

func withCPU(readings ...reading) []reading { return append(readings, allProcessesCPU) }

func kubernetesReadings(median, p99 float64) []reading {
	return withCPU(special(eventMedian).atMost(median), special(eventP99).atMost(p99), special(getMedian))
}

// requests lets some callers repeat one kind of request.
func requests(op string, callers int) oneRun {
	return func(ctx context.Context, t target) (result, error) {
		return t.measureLoad(ctx, t.side, t.warmLoad(op, callers))
	}
}

func putsWithBackup(ctx context.Context, e experiment) (row, error) {
	return e.compareBackup(ctx, e.ours, 256)
}
