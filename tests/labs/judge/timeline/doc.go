// Package timeline records what the nodes of a run do, so that the grader can draw it.
//
// A [Recorder] writes each event at once, as a marked line of the step's standard output. So the
// events are in order with what the solution prints, and they outlive a process that dies.
package timeline
