package backlog

import (
	"slices"

	"github.com/flotillakv/flotilla/raftstore/apply"
)

// maxBytes bounds the entries in a backlog. The writes of leaders wait while they are applied.
const maxBytes = 512 << 10

// entryBytes is the approximate memory of an entry besides its data.
const entryBytes = 128

// Backlog holds entries that can wait. It belongs to one raft worker. The zero value is empty.
type Backlog struct {
	tasks []*apply.Entries // one for each region; nil where it has left early
	place map[uint64]int   // in tasks, by region
	bytes int              // that were added since the backlog was last empty
	spare []apply.Task
}

// Pass takes the tasks of a round, and returns those that must run now. With flush, these include
// all delayed entries. Pass takes ownership of tasks.
func (b *Backlog) Pass(tasks []apply.Task, flush bool) []apply.Task {
	due := b.spare[:0]
	for _, task := range tasks {
		if entries, ok := task.(*apply.Entries); ok && entries.CanWait {
			b.add(entries)
			continue
		}
		if i, ok := b.place[task.RegionID()]; ok {
			due, b.tasks[i] = append(due, b.tasks[i]), nil
			delete(b.place, task.RegionID())
		}
		if _, hurry := task.(*apply.Hurry); !hurry {
			due = append(due, task)
		}
	}
	clear(tasks)
	b.spare = tasks
	if flush || b.bytes >= maxBytes {
		due = b.flush(due)
	}
	return due
}

func (b *Backlog) add(t *apply.Entries) {
	for _, e := range t.Entries {
		b.bytes += len(e.Data) + entryBytes
	}
	if i, ok := b.place[t.Region]; ok {
		b.tasks[i].Entries = append(b.tasks[i].Entries, t.Entries...)
		return
	}
	if b.place == nil {
		b.place = map[uint64]int{}
	}
	t.Entries = slices.Clip(t.Entries) // the array belongs to the log
	b.place[t.Region], b.tasks = len(b.tasks), append(b.tasks, t)
}

func (b *Backlog) flush(due []apply.Task) []apply.Task {
	for _, t := range b.tasks {
		if t != nil {
			due = append(due, t)
		}
	}
	clear(b.tasks)
	clear(b.place)
	b.tasks, b.bytes = b.tasks[:0], 0
	return due
}
