package etcdstore

import "fmt"

// Repairs describes what Rebuild has found. The lists are sorted.
type Repairs struct {
	Damaged bool // otherwise only the history is restarted
	Keys    int  // that the keyspace has afterwards

	DroppedRows [][]byte // the keys of the rows that do not have the format
	Replayed    int      // keys that were missing or outdated, and are taken from the journal
	Orphans     [][]byte // keys whose leases were lost, and are granted again with LostLeaseTTL
	IndexRows   int      // corrected rows of the indexes of leases

	JournalLost bool // entries are missing, so the latest writes may be lost in whole or in part
	HistoryLost bool // so the revision is higher than that of a later restore of an earlier backup
}

// Summary returns a line for each kind of damage. The lines contain no keys.
func (r Repairs) Summary() (lines []string) {
	count := func(what string, n int) {
		if n > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d", what, n))
		}
	}
	count("dropped rows, which are incomplete or were not written through etcd's API", len(r.DroppedRows))
	count("keys taken from the journal", r.Replayed)
	count(fmt.Sprintf("keys whose leases were lost, and now end in %.0f minutes unless they are renewed",
		LostLeaseTTL.Minutes()), len(r.Orphans))
	count("corrected rows in the indexes of leases", r.IndexRows)

	if r.JournalLost {
		lines = append(lines, "the journal has lost entries, so the latest writes may be missing in whole or in part")
	}
	if r.HistoryLost {
		lines = append(lines, "the history was lost, so an earlier backup would be restored with lower revisions: "+
			"restart all clients after such a restore")
	}
	return lines
}
