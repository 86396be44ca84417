package wrong

import "slices"

// Solution is a plain solution with one mistake.
type Solution struct {
	Step string // that must catch it
	Name string
	What string // the mistake
	File string // below tests/labs/solutions
	Old  string // occurs once in File
	New  string
}

// All holds the wrong solutions in the order of the course.
var All = slices.Concat(
	lab0,
	lab1,
	lab2,
	lab3,
	lab4,
	lab5,
	lab6,
	lab7,
	lab8,
	lab9,
	lab9Cluster,
)
