//go:build linux

package clients

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/kv/client"
)

// audit compares what the packages have told the workloads with the final keys and the history.
func audit(workloads []*workload, h *history, final map[string]string) {
	f := h.findings
	if !maps.Equal(final, h.keys) {
		f.add("wrong history", "a scan has %d keys, and differs from the %d keys of the watch", len(final), len(h.keys))
	}

	unexplained := maps.Clone(final)
	for _, w := range workloads {
		w.findReceipts(h)
		auditTransfers(w, final, unexplained)
		auditJobs(w, final, unexplained)
		auditWatcher(w, h)

		counter, _ := strconv.Atoi(final["counter/"+w.Name]) // anything else counts as 0, which is wrong too
		w.checkCounter(counter)
	}

	for key := range unexplained {
		family, _, _ := strings.Cut(key, "/")
		if strings.HasPrefix(key, jobPrefix) || slices.Contains([]string{"receipt", "submitted", "claim", "finished"}, family) {
			f.add("unexplained key", "%q remains, but no acknowledged or unknown call has left it", key)
		}
	}
}

func auditTransfers(w *workload, final, unexplained map[string]string) {
	for _, r := range w.transfers {
		if r.Outcome == "done" && final["receipt/"+r.ID] == "" {
			w.findings.add("lost transfer", "%s: %+v has no receipt", w.Name, r)
		}
		delete(unexplained, "receipt/"+r.ID)
	}
}

// auditJobs checks that every job is finished. The history has checked that none is finished twice.
func auditJobs(w *workload, final, unexplained map[string]string) {
	for _, id := range w.submitted {
		for _, key := range []string{"submitted/" + id, "finished/" + id} {
			if final[key] == "" {
				w.findings.add("lost job", "%s: %s does not exist", w.Name, key)
			}
			delete(unexplained, key)
		}
	}
}

// auditWatcher checks that the watcher has received exactly the changes of the history, and that its
// copy equals the final keys.
func auditWatcher(w *workload, h *history) {
	copied := map[string]string{}
	var changes []change
	var first, last client.Timestamp // the watcher's marks so far

	for _, e := range w.events {
		switch {
		case e.Kind == "resolved":
			first, last = cmp.Or(first, e.Position.Time), e.Position.Time
		case e.Kind == "reset":
			clear(copied) // the watched keys are in one range, and nothing has reset that since the start
		case e.Contents:
			copied[e.Key] = e.Value
		case e.CommitTS <= last:
			w.findings.add("late change", "%s: %+v follows the mark %v", w.Name, e, last)
		case e.CommitTS <= h.position.Time:
			changes = append(changes, change{e.Key, e.Value, e.Kind == "delete", e.CommitTS})
		}
	}

	delivered := map[change]bool{}
	for _, c := range changes {
		if delivered[c] {
			w.findings.add("doubled change", "%s: %+v", w.Name, c)
		}
		delivered[c] = true

		copied[c.key] = c.value
		if c.deleted {
			delete(copied, c.key)
		}
	}
	for _, c := range h.watched {
		if c.at > first && !delivered[c] {
			w.findings.add("lost change", "%s: %+v", w.Name, c)
		}
	}

	want := maps.Clone(h.keys)
	maps.DeleteFunc(want, func(key, _ string) bool { return key < watchStart || key >= watchEnd })
	if !maps.Equal(copied, want) {
		w.findings.add("wrong copy", "%s has %v instead of %v", w.Name, copied, want)
	}
}
