package suites

import (
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab0"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab1"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab2"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab3"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab4"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab5"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab6"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab7"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab8"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9"
)

// All holds the labs in the order of the course.
var All = []judge.Outline{
	lab0.Suite.Outline(),
	lab1.Suite.Outline(),
	lab2.Suite.Outline(),
	lab3.Suite.Outline(),
	lab4.Suite.Outline(),
	lab5.Suite.Outline(),
	lab6.Suite.Outline(),
	lab7.Suite.Outline(),
	lab8.Suite.Outline(),
	lab9.Suite.Outline(),
}
