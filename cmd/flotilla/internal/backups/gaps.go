package backups

import (
	"time"

	"github.com/flotillakv/flotilla/backup"
)

// gap is the times between two restorable ones.
type gap struct {
	After  time.Time `json:"after"`
	Before time.Time `json:"before"`
}

// series identifies the chains that succeed each other.
type series struct {
	cluster          uint64
	keyspace, prefix string
}

// coverage has the latest restorable period of each series.
type coverage map[series]backup.Period

// add takes the next newer backup. For a chain, it returns the gaps before it and in it.
func (c coverage) add(i backup.Info, restorable []backup.Period) (gaps []gap) {
	if !i.Chain {
		return nil
	}
	s := series{i.ClusterID, i.Keyspace, string(i.Prefix)}
	for _, p := range restorable {
		last, found := c[s]
		if found && p.FromTimestamp > last.ToTimestamp+1 {
			gaps = append(gaps, gap{last.To, p.From})
		}
		if p.ToTimestamp > last.ToTimestamp {
			c[s] = p
		}
	}
	return gaps
}
