// Package timeline records what the nodes of a run do, and draws it as a page of HTML.
//
// A [Recorder] writes each event at once, as a marked line of the step's standard output. So the
// events are in order with what the solution prints, and they outlive a process that dies. In the
// grader, a [Recording] takes that output, keeps the end of the last run, and writes the page.
package timeline
