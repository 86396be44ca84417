package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// solvedSteps returns the steps of the parts in a list such as "9a,9b".
func solvedSteps(course []judge.Outline, list string) (ids []string, err error) {
	if list == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(list, ",") {
		before := len(ids)
		for _, lab := range course {
			for _, step := range lab.Steps {
				if strings.HasPrefix(step.ID, bare(strings.TrimSpace(part))+".") {
					ids = append(ids, step.ID)
				}
			}
		}
		if len(ids) == before {
			return nil, fmt.Errorf("%q is no part of the course: list the solved parts with commas, as in SOLVED=9a,9b", part)
		}
	}
	return ids, nil
}

// discount takes steps that were handed out solved out of the points. They still run, because the
// student's later work can break them.
func (r *report) discount(solved []string) {
	for _, s := range r.Steps {
		if slices.Contains(solved, s.ID) {
			s.HandedOut, s.Points = true, 0
		}
	}
}
