// Package planner stores the staged changes and the committed plan, and runs that plan. Package plan
// makes the decisions.
//
// Three kinds of callers meet in a Planner. Administrators stage, commit, pause and cancel
// (requests.go). Run makes a committed plan's changes, computes its moves and stores its progress
// (run.go); that may take many seconds, and holds no lock that others need. The coordinator's loop
// begins the moves and reports their ends (moves.go).
//
// A commit is one write, which also marks the changes as pending. The changes themselves take several
// writes, and any leader repeats them until the mark is gone (apply.go). Canceling works in the same
// way. From the first write on, the checker and the schedulers leave the moves to the plan.
package planner
