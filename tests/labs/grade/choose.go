package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// projects maps targets with the names of TinyKV's course to labs. Scripts rely on them, so they
// never gain a step.
var projects = map[string]string{
	"project1":   "1",
	"project2":   "2 3a",
	"project2a":  "2a 2b 2c",
	"project2aa": "2a",
	"project2ab": "2b",
	"project2ac": "2c",
	"project2b":  "3a",
	"project2c":  "2d",
	"project3":   "3b 3c 4",
	"project3a":  "3b",
	"project3b":  "3b 3c",
	"project3c":  "4",
	"project4":   "5 6 7",
	"project4a":  "5",
	"project4b":  "6",
	"project4c":  "7",
}

// furtherParts holds, for a target that grades less than its name suggests, the rest of its topic.
var furtherParts = map[string]string{
	"2":         "lab2e",
	"6":         "lab6b",
	"project2":  "lab9a lab9b",
	"project2b": "lab9a",
	"project2c": "lab9b",
	"project3":  "lab2e lab9c lab9d",
	"project3a": "lab2e",
	"project3b": "lab9c lab9d",
	"project4":  "lab6b",
	"project4b": "lab6b",
}

// fullSuffix makes a project's target include its further parts, and so all that TinyKV's project covers.
const fullSuffix = "-full"

// partsOf returns the labs, parts or steps that a target names.
func partsOf(name string) []string {
	project, full := strings.CutSuffix(strings.ToLower(name), fullSuffix)
	if projects[project] == "" {
		return []string{bare(name)}
	}

	parts := strings.Fields(projects[project])
	if full {
		for further := range strings.FieldsSeq(furtherParts[project]) {
			parts = append(parts, bare(further))
		}
	}
	return parts
}

// bare returns the name of a target without the prefix of the labs.
func bare(name string) string { return strings.TrimPrefix(strings.ToLower(name), "lab") }

// noteFurtherParts tells the user what the named targets leave out.
func noteFurtherParts(out io.Writer, names []string) {
	for _, name := range names {
		if further, ok := furtherParts[bare(name)]; ok {
			fmt.Fprintf(out, "note: the topic of %s goes on in make %s\n", name, further)
			if projects[bare(name)] != "" {
				fmt.Fprintf(out, "note: make %s grades the whole project\n", name+fullSuffix)
			}
		}
	}
}

// choose returns the labs with only the named steps, or the whole course for no names.
func choose(course []judge.Outline, names []string) (chosen []judge.Outline, err error) {
	if len(names) == 0 {
		return course, nil
	}
	var all, wanted []string
	for _, lab := range course {
		for _, step := range lab.Steps {
			all = append(all, step.ID)
		}
	}
	for _, name := range names {
		parts := partsOf(name)
		found := slices.DeleteFunc(slices.Clone(all), func(id string) bool {
			part, _, _ := strings.Cut(id, ".")
			lab := strings.TrimRight(part, "abcdefgh")
			inLab := furtherParts[lab] != "lab"+part
			return !slices.ContainsFunc(parts, func(p string) bool { return p == id || p == part || p == lab && inLab })
		})
		if len(found) == 0 {
			return nil, fmt.Errorf("%s names no lab, part or step; the steps are %s", name, strings.Join(all, " "))
		}
		wanted = append(wanted, found...)
	}
	for _, lab := range course {
		lab.Steps = slices.DeleteFunc(slices.Clone(lab.Steps), func(s judge.Heading) bool { return !slices.Contains(wanted, s.ID) })
		if len(lab.Steps) > 0 {
			chosen = append(chosen, lab)
		}
	}
	return chosen, nil
}
