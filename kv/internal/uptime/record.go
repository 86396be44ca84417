package uptime

import (
	"fmt"
	"log/slog"
	"math"
	"sync"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
)

// File is the name of the record in a store's directory.
const File = "UPTIME"

// recordText has a fixed length, so that the file can be overwritten in place.
const recordText = "flotilla uptime, format 1\nsince %020d\nuntil %020d\n"

// readPrevious returns the run that the file describes, or nil if there is none to report.
func readPrevious(o Options) *schedulerpb.StoreRun {
	text, found, err := o.Dir.Read(File)
	if err == nil && !found && o.HasData {
		// An earlier release ran here. Its stop counts as orderly, or an upgrade would reset watches.
		return &schedulerpb.StoreRun{Until: math.MaxUint64}
	}

	run := new(schedulerpb.StoreRun)
	body, intact := textsum.Cut(text)
	if _, err := fmt.Sscanf(string(body), recordText, &run.Since, &run.Until); err != nil || !intact {
		return nil
	}
	return run
}

// record is the present run. It leaves the previous one in the file until begin is called.
type record struct {
	dir *datadir.Dir
	log *slog.Logger

	mu           sync.Mutex // held during a write
	since, until uint64
	failing      bool // the last write has failed
}

func (r *record) begin(since uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since, r.until = since, max(r.until, since)
	r.save(r.dir.Write)
}

// extend raises the end of the run. write is Dir.Write or Options.Overwrite.
func (r *record) extend(until uint64, write func(name string, text []byte) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if until <= r.until {
		return
	}

	r.until = until
	if r.since != 0 {
		r.save(write)
	}
}

// REQUIRES: r.mu is held.
func (r *record) save(write func(name string, text []byte) error) {
	err := write(File, textsum.Append(fmt.Appendf(nil, recordText, r.since, r.until)))
	if err != nil && !r.failing {
		r.log.Warn("uptime could not be saved; a restart of the whole cluster may reset watches", "err", err)
	}
	r.failing = err != nil
}
