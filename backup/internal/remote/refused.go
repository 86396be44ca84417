package remote

import (
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Refused names the areas that the stores have refused to read, given their reason for each.
func Refused(all area.List, reasons []keyspace.Reason) (lacking []string) {
	names, outside := make(map[keyspace.Reason][]string), false
	for i, a := range all {
		if a.Keyspace == "" {
			outside = outside || reasons[i] == keyspace.Denied
		} else if !slices.Contains(names[reasons[i]], a.Keyspace) {
			names[reasons[i]] = append(names[reasons[i]], a.Keyspace)
		}
	}
	if forbidden := names[keyspace.Denied]; len(forbidden) > 0 {
		lacking = append(lacking, "the "+problem.Keyspaces(forbidden))
	}
	if disabled := names[keyspace.NotEnabled]; len(disabled) > 0 {
		lacking = append(lacking, "the disabled "+problem.Keyspaces(disabled))
	}
	if outside {
		lacking = append(lacking, "the keys outside all keyspaces")
	}
	return lacking
}
