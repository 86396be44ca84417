package doctor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/network"
)

// examine runs all checks, which takes at most about twice the timeout.
func examine(ctx context.Context, n needs, timeout time.Duration) []check {
	var storage []check
	var running sync.WaitGroup
	running.Go(func() { storage = checkStorage(ctx, n, timeout) })

	// The ports are closed again before the peers are called, because a list may name this server.
	ports := observeAll(ctx, timeout, n.ports, func(ctx context.Context, p setting) check { return judgePort(p, tryPort(ctx, p.value)) })
	var names []resolution
	running.Go(func() { names = observeAll(ctx, timeout, n.advertised, resolve) })
	contacts := observeAll(ctx, timeout, n.peers, func(ctx context.Context, p setting) contact { return callPeer(ctx, n.tls, p) })
	running.Wait()

	all := slices.Concat(storage, []check{judgeFileLimit(network.FileLimit()), judgeClock(clockSynchronized())}, ports)
	remotePeers := slices.ContainsFunc(contacts, func(c contact) bool { return c.remote })
	for i, name := range names {
		all = append(all, judgeAddress(n.advertised[i], name, remotePeers))
	}
	for i, c := range contacts {
		all = append(all, judgePeer(n.peers[i], c))
		if !c.clock.theirs.IsZero() {
			all = append(all, judgeOffset(n.peers[i].value, c.clock))
		}
	}
	if len(contacts) == 0 {
		all = append(all, check{Name: "peer"}.is(skipped, "none", "no other server is named; --peer names one"))
	}
	return all
}

// examineAll examines the roles of one process in turn, and lists a result that they share once.
func examineAll(ctx context.Context, roles []needs, timeout time.Duration) (all []check) {
	for i, n := range roles {
		earlier := all
		for _, c := range examine(ctx, n, timeout) {
			laterRoleDecides := c.Name == "peer" && c.Status == skipped && i < len(roles)-1
			if !laterRoleDecides && !slices.Contains(earlier, c) {
				all = append(all, c)
			}
		}
	}
	return all
}

// observeAll observes all subjects at the same time, and returns the results in their order.
func observeAll[S, R any](ctx context.Context, timeout time.Duration, subjects []S, observe func(context.Context, S) R) []R {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	results := make([]R, len(subjects))
	var running sync.WaitGroup
	for i, s := range subjects {
		running.Go(func() { results[i] = observe(ctx, s) })
	}
	running.Wait()
	return results
}

// checkStorage runs the checks that use the file system. A call to a disk that hangs cannot be
// canceled, so it is abandoned.
func checkStorage(ctx context.Context, n needs, timeout time.Duration) []check {
	done := make(chan []check, 1)
	go func() {
		all := []check{judgeFiles(n.checkFiles())}
		if n.disk != nil {
			all = append(all, judgeDisk(*n.disk, observeDisk(ctx, n.disk.dir.value))...)
		}
		done <- all
	}()
	select {
	case all := <-done:
		return all
	case <-time.After(syncTime + timeout):
		return []check{check{Name: "sync"}.is(failed, "silent", "the disk has not responded within %v", timeout).
			try("look for errors of the disk in the kernel's log, and for programs that keep it busy")}
	}
}
