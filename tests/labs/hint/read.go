package main

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

var (
	heading = regexp.MustCompile(`(?m)^## +`)
	item    = regexp.MustCompile(`(?m)^\d+\. `)
)

// hintsFor returns the hints of a step, from the least to the most telling.
func hintsFor(dir fs.FS, step string) ([]string, error) {
	names, _ := fs.Glob(dir, "lab*.md") // the pattern is valid
	if len(names) == 0 {
		return nil, errors.New("the directory hints is missing or empty: copy it from a new starter")
	}
	var steps []string
	for _, name := range names {
		data, err := fs.ReadFile(dir, name)
		if err != nil {
			return nil, err
		}
		text := strings.ReplaceAll(strings.TrimPrefix(string(data), "\ufeff"), "\r\n", "\n")
		for _, section := range heading.Split(text, -1)[1:] {
			id, _, _ := strings.Cut(section, "\n")
			if hints := item.Split(section, -1)[1:]; len(hints) > 0 {
				if id = strings.TrimSpace(id); id == step {
					return hints, nil
				}
				steps = append(steps, id)
			}
		}
	}
	return nil, fmt.Errorf("%q names no step with hints; the steps are %s", step, strings.Join(steps, " "))
}
