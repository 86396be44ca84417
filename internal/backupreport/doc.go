// Package backupreport carries the report of a successful backup from the backup job to the
// scheduler.
//
// PD's protocol has no such call, so it is a method of our own service with PD's messages, like
// those of package kind. The report travels in unknown fields of the request. PD and the schedulers
// of earlier releases respond that they do not have the method.
//
// The scheduler recognizes the hold of a chain by its name. It stores holds anyway, so it needs no
// further record to notice that a chain has stalled.
package backupreport
