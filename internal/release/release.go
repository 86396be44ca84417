// Package release lists Flotilla's releases.
//
// The list is in the source and not in tags, so a shallow clone, an archive and go install all know
// their number. The Makefile and tools/packages read the same file, releases.txt.
package release

import (
	_ "embed"
	"strings"
)

//go:embed releases.txt
var list string

// Release is a line of the list.
type Release struct {
	Number string // such as 0.4.0

	// Commit is empty in the release's own source, because a commit cannot contain its hash.
	Commit string
}

// All returns the releases, oldest first.
func All() []Release {
	var all []Release
	for line := range strings.Lines(list) {
		number, commit, _ := strings.Cut(strings.TrimSpace(line), " ")
		if number != "" && !strings.HasPrefix(number, "#") {
			all = append(all, Release{Number: number, Commit: commit})
		}
	}
	return all
}

// Number returns the number of the newest release that this source contains.
func Number() string {
	all := All()
	return all[len(all)-1].Number
}
