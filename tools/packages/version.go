package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// release names the source that is built.
type release struct {
	version string
	commit  string
	time    time.Time // of the commit, and of every packaged file
}

const releaseList = "internal/release/releases.txt"

// newestNumber returns the last number in the list of releases.
func newestNumber() (string, error) {
	list, err := os.ReadFile(releaseList)
	if err != nil {
		return "", err
	}

	numbers := regexp.MustCompile(`(?m)^\d+\.\d+\.\d+`).FindAll(list, -1)
	if numbers == nil {
		return "", fmt.Errorf("%s has no line that begins with a number such as 1.2.3", releaseList)
	}
	return string(numbers[len(numbers)-1]), nil
}

// describeCheckout asks git about the current directory. Source without a repository gets only the
// number of its newest release, and the earliest time that a zip file can hold.
func describeCheckout() (release, error) {
	number, err := newestNumber()
	if err != nil {
		return release{}, err
	}
	if _, err := os.Stat(".git"); errors.Is(err, fs.ErrNotExist) {
		return release{version: number, time: time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)}, nil
	}

	head, err := output(exec.Command("git", "log", "-1", "--no-show-signature", "--format=%H %ct"))
	if err != nil {
		return release{}, err
	}
	var (
		commit  string
		seconds int64
	)
	if _, err := fmt.Sscan(head, &commit, &seconds); err != nil {
		return release{}, fmt.Errorf("git log printed %q: %w", head, err)
	}
	described, err := output(exec.Command("git", "describe", "--tags", "--match=v[0-9]*", "--long", "--always", "--dirty"))
	if err != nil {
		return release{}, err
	}
	return newRelease(number, described, commit, time.Unix(seconds, 0))
}

// description matches the output of git describe --long --always --dirty. Its groups are the
// tag's version, the number of commits since the tag, and the mark for changes.
var description = regexp.MustCompile(`^(?:v(\d+\.\d+\.\d+(?:-[a-z]+\.?\d+)?)-(\d+)-g)?[0-9a-f]+(-dirty)?$`)

// newRelease chooses a version that dpkg and rpm both accept, and order in the same way. It
// begins with the number of the newest release, or with the nearest tag if that is not lower.
// Commits without a tag are ordered by their time, because a shallow clone cannot count them.
func newRelease(number, described, commit string, at time.Time) (release, error) {
	m := description.FindStringSubmatch(described)
	if m == nil {
		return release{}, fmt.Errorf("git describes this commit as %s; a tag must look like v1.2.3 or v1.2.3-rc.1", described)
	}
	tag, distance, dirty := m[1], m[2], m[3]

	r := release{version: number, commit: commit + dirty, time: at.UTC()}
	tagged := false
	if semver.Compare("v"+tag, "v"+number) >= 0 {
		r.version, tagged = strings.Replace(tag, "-", "~", 1), distance == "0"
	}
	if !tagged || dirty != "" {
		r.version += "+git" + r.time.Format("20060102150405") + "." + commit[:7] + strings.ReplaceAll(dirty, "-", ".")
	}
	return r, nil
}
