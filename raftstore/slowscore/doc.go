// Package slowscore turns observations of a disk or an engine into the slow score of a store
// heartbeat: 1 is healthy, 100 is the worst. The scheduler moves leaders off a store with a
// high score.
package slowscore
