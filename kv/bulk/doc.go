// Package bulk reads and writes many keys, for backup, restore, import and export.
//
// A [Cluster] hides whether the keys are raw or transactional. Its calls outlast elections, restarts
// and short partitions: they fail only after a minute without progress. They take memory for a few
// pages, whatever the size of the range and of the values.
//
// A [Hold] keeps one timestamp readable during a long scan, and a [Limiter] paces a job. A [Claim]
// keeps other writers out of the ranges that a job loads. [Join] walks two sorted sequences together.
//
// A [Journal] lets a job continue after it was killed. It is a private local file with one JSON
// record in each line. A record is durable when Append returns. A last line that a crash has left
// incomplete is dropped. The file is locked, so that a job cannot run twice at the same time.
package bulk
