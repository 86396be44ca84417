package main

import "context"

// A scenario is a load of the subcommand etcd, with the figures that it yields.
type scenario struct {
	name     string
	run      runner
	readings []reading

	oneEndpoint bool
	distant     bool // the links between hosts are delayed
	crowded     bool // it has further applications
	long        bool // it runs once, unless -pairs is given
}

type runner func(context.Context, experiment) (row, error)

// scenarios has the reads first, while most keys have one version. The idle keyspaces come last in
// their cluster, because they stay.
var scenarios = []scenario{
	{name: "one-get", run: requests("get", 1), readings: withCPU(medianTime.atMost(2))},
	{name: "gets-16", run: requests("get", 16), readings: withCPU(perSecond)},
	{name: "gets", run: requests("get", 256), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "page", run: requests("scan", 1), readings: withCPU(perSecond)},
	{name: "one-put", run: requests("put", 1), readings: withCPU(medianTime.atMost(2))},
	{name: "puts-16", run: requests("put", 16), readings: withCPU(perSecond.atLeast(1.2))},
	{name: "puts", run: requests("put", 256), readings: withCPU(perSecond.atLeast(2))},
	{name: "txns", run: requests("txn", 256), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "kubernetes", run: onBoth(likeKubernetes), readings: kubernetesReadings(1, 1)},
	{name: "locks", run: onBoth(takeLocks), readings: withCPU(perSecond.atLeast(1))},
	{name: "resume-watches", run: onBoth(resumeWatches), readings: withCPU(totalTime)},

	{name: "single-one-get", oneEndpoint: true, run: requests("get", 1), readings: withCPU(medianTime)},
	{name: "single-gets", oneEndpoint: true, run: requests("get", 256), readings: withCPU(perSecond)},
	{name: "single-one-put", oneEndpoint: true, run: requests("put", 1), readings: withCPU(medianTime)},
	{name: "single-puts-16", oneEndpoint: true, run: requests("put", 16), readings: withCPU(perSecond)},
	{name: "single-puts", oneEndpoint: true, run: requests("put", 256), readings: withCPU(perSecond)},
	{name: "event-here", oneEndpoint: true, run: putsUntilEvents(false), readings: withCPU(medianTime)},
	{name: "event-elsewhere", oneEndpoint: true, run: putsUntilEvents(true), readings: withCPU(medianTime.within(30))},

	{name: "backup", run: putsWithBackup, readings: withCPU(perSecond)},
	{name: "renewals", long: true, run: onBoth(renewLeases), readings: []reading{
		allProcessesCPU.atMost(1), serversCPU.atMost(1), special(lostLeases).within(0),
	}},
	{name: "revocations", long: true, run: onBoth(revokeLeases), readings: withCPU(totalTime)},
	{name: "first-write", run: firstWrite, readings: []reading{special(firstWriteTime), special(hibernated)}},
	{name: "sequencer-stops", long: true, run: loseSequencer(stopInOrder), readings: []reading{
		special(longestPause).within(500), special(failedWrites).within(0),
	}},
	{name: "sequencer-dies", long: true, run: loseSequencer(kill), readings: []reading{
		special(longestPause).within(3000), special(failedWrites),
	}},
	{name: "sequencer-freezes", long: true, run: loseSequencer(freeze), readings: []reading{
		special(longestPause).within(3000), special(failedWrites),
	}},

	{name: "list-pages", run: listObjects(inPages), readings: withCPU(serversCPU.atMost(2))},
	{name: "list-keys", run: listObjects(onlyKeys), readings: withCPU(serversCPU.atMost(5))},
	{name: "list-count", run: listObjects(onlyCount), readings: withCPU(serversCPU.atMost(5))},
	{name: "old-unchanged", run: oldGets(unchangedKey), readings: withCPU(serversCPU.atMost(5))},
	{name: "old-changed", run: oldGets(changedKey), readings: withCPU(serversCPU)},
	{name: "large-updates", run: onBoth(largeUpdates), readings: withCPU(
		perSecond.atLeast(1), special(diskBytes), special(dirtiedBytes).atMost(2.5),
	)},

	{name: "queue-head", run: againstFresh("queue", drainedQueue, findQueueHead), readings: withCPU(serversCPU.atMost(2))},
	{name: "aged-gets", run: agedRequests("lone-get"), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "aged-scans", run: againstFresh("keys", churnedKeys, shortScans), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "aged-puts", run: agedRequests("put"), readings: withCPU(perSecond.atLeast(0.8))},

	{name: "idle-keyspaces", long: true, run: idleKeyspaces, readings: []reading{
		special(storeRequests).within(400), special(coreShare),
	}},

	{name: "neighbour-leaks", crowded: true, oneEndpoint: true, run: besideNeighbour(leaksClients), readings: neighbourReadings},
	{name: "neighbour-freezes", crowded: true, oneEndpoint: true, run: besideNeighbour(freezesWatchers), readings: neighbourReadings},
	{name: "neighbour-lists", crowded: true, oneEndpoint: true, run: besideNeighbour(listsAlways), readings: neighbourReadings},
	{name: "neighbour-freezes-page", crowded: true, oneEndpoint: true, run: largePage(freezesWatchers), readings: pageReadings},
	{name: "neighbour-lists-page", crowded: true, oneEndpoint: true, run: largePage(listsAlways), readings: pageReadings},

	{name: "distant-puts-16", distant: true, run: requests("put", 16), readings: withCPU(perSecond.atLeast(0.8))},
	{name: "distant-kubernetes", distant: true, run: onBoth(likeKubernetes), readings: kubernetesReadings(1.3, 1.5)},
	{name: "distant-locks", distant: true, run: onBoth(takeLocks), readings: withCPU(perSecond.atLeast(1))},
}

func withCPU(readings ...reading) []reading { return append(readings, allProcessesCPU) }

func kubernetesReadings(median, p99 float64) []reading {
	return withCPU(special(eventMedian).atMost(median), special(eventP99).atMost(p99), special(getMedian))
}

// requests lets some callers repeat one kind of request.
func requests(op string, callers int) runner {
	return onBoth(func(ctx context.Context, t target) (result, error) {
		return t.measureLoad(ctx, t.side, t.warmLoad(op, callers))
	})
}

func putsWithBackup(ctx context.Context, e experiment) (row, error) {
	return e.compareBackup(ctx, e.ours, 256)
}
