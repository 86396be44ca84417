// Command grade runs the suites of the course against a student's solutions.
//
//	grade [flags] [lab, part or step ...]
//
// It builds each lab by itself and runs each step in a process of its own, so that a mistake
// in one costs no points in another. It prints a table, and writes grade.json, junit.xml and the
// stories of failed runs to a directory. With -timeline it writes a picture of one run instead.
//
// The exit code is 0 if every step passed, 1 if one did not, 2 if nothing could be graded, and 3
// if the only steps that did not pass were too slow for a verdict.
package main
