//go:build linux

package year

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// A worker abandons one claim in so many, and that claim expires after so many seconds.
const abandonEvery, claimSeconds = 40, 3

type jobWorker struct {
	*caller
	claims int
}

// work finishes the first jobs that nobody has claimed.
func (w *jobWorker) work(ctx context.Context) error {
	jobs, err := w.call(ctx, http.MethodGet, "/v1/scan?prefix=job/&limit=20&keys_only=true", "")
	if err != nil {
		return err
	}

	for _, job := range jobs.Pairs {
		claim := rand.Text()
		o, err := w.txn(ctx, fmt.Sprintf(`{"key": "%[1]s", "exists": true}, {"key": "claim/%[1]s", "exists": false}`, job.Key),
			fmt.Sprintf(`{"op": "put", "key": "claim/%s", "value": "%s", "ttl_seconds": %d}`, job.Key, claim, claimSeconds))
		if err != nil {
			return err
		}
		if !o.Succeeded {
			continue
		}
		if w.claims++; w.claims%abandonEvery == 0 {
			continue
		}

		o, err = w.txn(ctx, fmt.Sprintf(`{"key": "claim/%s", "value": "%s"}`, job.Key, claim), fmt.Sprintf(
			`{"op": "delete", "key": "%[1]s"}, {"op": "delete", "key": "claim/%[1]s"}, {"op": "increment", "key": "finished"}`, job.Key))
		if err != nil {
			return err
		}
		if o.Succeeded {
			w.worker.beat()
		}
	}
	return nil
}

type lockHolder struct {
	*caller
	value   string
	renewed time.Time // zero until it has the lock
}

// hold renews the lock after a quarter of its time, and then until that succeeds.
func (h *lockHolder) hold(ctx context.Context) error {
	began, condition := time.Now(), fmt.Sprintf(`{"key": "lock", "value": "%s"}`, h.value)
	if h.renewed.IsZero() {
		condition = `{"key": "lock", "exists": false}`
	} else if began.Sub(h.renewed) < lockTime/4 {
		return nil
	}

	o, err := h.txn(ctx, condition, fmt.Sprintf(`{"op": "put", "key": "lock", "value": "%s", "ttl_seconds": %.0f}`, h.value, lockTime.Seconds()))
	switch {
	case err != nil:
		return err
	case o.Succeeded:
		h.renewed = began
		h.renewals.Add(1)
	case !h.renewed.IsZero():
		h.t.Errorf("the queue has lost its lock at %s", began.Format(time.TimeOnly))
		h.renewed = time.Time{}
	}
	return nil
}

// silentWatch is how long the watcher waits before it tries another gateway. Marks come more often.
const silentWatch = 2500 * time.Millisecond

type jobWatcher struct {
	*caller
	position string
	commit   uint64 // of the last change, because a watch that resumes repeats those after its position
}

func (w *jobWatcher) watch(ctx context.Context) error {
	defer func() { w.gateway++ }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(silentWatch, cancel)
	defer silence.Stop()

	response, err := w.open(ctx, http.MethodGet, "/v1/watch?key=last&since="+w.position, "")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // given up

	lines, resumed := bufio.NewScanner(response.Body), w.commit
	for lines.Scan() {
		silence.Reset(silentWatch)
		if data, ok := strings.CutPrefix(lines.Text(), "data:"); ok {
			if err := w.take(data, resumed); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("the watch has ended: %s: %v", response.Status, lines.Err())
}

func (w *jobWatcher) take(data string, resumed uint64) error {
	var e struct {
		Event, Position string
		Contents        bool
		Value           int64  `json:",string"`
		Commit          uint64 `json:"commit_ts,string"`
	}
	if err := json.Unmarshal([]byte(data), &e); err != nil {
		return err
	}

	switch {
	case e.Event == "resolved":
		w.position = e.Position
	case e.Event == "error":
		return fmt.Errorf("the watch has failed: %s", data)
	case e.Contents && e.Value == w.counter.seen.Load(): // of the reset that begins a cluster's first watch
	case e.Event == "put" && e.Commit > resumed:
		w.commit = e.Commit
		w.counter.see(e.Value)
	}
	return nil
}
