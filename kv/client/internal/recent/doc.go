// Package recent chooses the timestamps of stale reads. It keeps one recent timestamp of the
// scheduler, so that most of these reads need no scheduler.
package recent
