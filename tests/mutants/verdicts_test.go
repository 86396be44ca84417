package mutants

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
)

// firstOnly marks the name of a verdict that ended at the first rig. A full table cannot use it.
const firstOnly = " (first rig)"

// verdicts holds the results of a run, and saves them in the file of -keep.
type verdicts struct {
	file string
	full bool

	mu sync.Mutex
	of map[string]verdict
}

func readVerdicts(file string, full bool) (*verdicts, error) {
	v := &verdicts{file: file, full: full, of: map[string]verdict{}}
	if file == "" {
		return v, nil
	}
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	} else if err != nil {
		return nil, err
	}
	return v, json.Unmarshal(data, &v.of)
}

// get returns nil if the mutant has no verdict.
func (v *verdicts) get(name string) verdict {
	v.mu.Lock()
	defer v.mu.Unlock()
	if found := v.of[name]; found != nil || v.full {
		return found
	}
	return v.of[name+firstOnly]
}

// put replaces a mutant's verdict.
func (v *verdicts) put(name string, found verdict) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.of, name)
	delete(v.of, name+firstOnly)
	if !v.full {
		name += firstOnly
	}
	v.of[name] = found

	if v.file == "" {
		return nil
	}
	data, err := json.MarshalIndent(v.of, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(v.file, data, 0o644)
}

// table returns a Markdown page with a row for each mutant that has a verdict.
func (s *suite) table(rigs []rig, known *verdicts) string {
	var columns []string
	for _, r := range rigs {
		if !slices.Contains(columns, r.name) {
			columns = append(columns, r.name)
		}
	}

	var b strings.Builder
	fmt.Fprintf(&b, "# Mutants of %s\n\nA cell has the seconds that a rig needed to catch the mutant.\n", s.title)
	if !known.full {
		b.WriteString("The run stopped at the first rig that did; -full runs all.\n")
	}
	fmt.Fprintf(&b, "\n| mutant | what is wrong | %s |\n", strings.Join(columns, " | "))
	fmt.Fprintf(&b, "|%s\n", strings.Repeat(" --- |", 2+len(columns)))

	for _, m := range s.mutants {
		v := known.get(m.Name)
		if v == nil {
			continue
		}
		fmt.Fprintf(&b, "| %s | %s |", m.Name, m.What)
		for _, column := range columns {
			if took, caught := v[column]; caught {
				fmt.Fprintf(&b, " %.1f |", took.Seconds())
			} else {
				b.WriteString(" - |")
			}
		}
		b.WriteString("\n")
	}
	return b.String() + "\n" + s.summary(known)
}

func (s *suite) summary(known *verdicts) string {
	var notes strings.Builder
	var caught, survived int
	for _, m := range s.mutants {
		switch v := known.get(m.Name); {
		case len(v) > 0:
			caught++
		case v != nil:
			survived++
			fmt.Fprintf(&notes, "* %s survived: %s\n", m.Name, cmp.Or(s.survivors[m.Name], "no reason is recorded."))
		}
	}
	for _, e := range s.elsewhere {
		fmt.Fprintf(&notes, "* %s is not planted here: %s\n", e.Name, e.Why)
	}
	return fmt.Sprintf("Caught: %d. Survived: %d. Without a verdict: %d.\n\n%s",
		caught, survived, len(s.mutants)-caught-survived, &notes)
}
