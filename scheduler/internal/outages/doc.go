// Package outages records the times at which, according to its disks, the cluster did not run.
//
// A cluster that starts from a copy of all its disks cannot tell that from a restart. To it, the
// time since the copy is an outage. But a watch whose position lies in that time shows that the
// cluster did run, and so may have delivered writes that are lost. Stores reset such a watch.
//
// Each term of the scheduler begins by recording an outage, from the last write of the bound of
// timestamps up to the present. That is too long, because timestamps up to the bound are allocated
// without another write. Stores shorten it:
//
//   - A store that still runs, and has a timestamp from below the bound, removes the outage. Only
//     the scheduler was interrupted.
//   - A store that has restarted reports until when it ran (kv/internal/uptime). The outage then
//     begins at that time, or at the bound if that is earlier.
//
// For example, the bound 13 is written at 10. A store sends the mark 11, the disks are copied, and
// it sends the mark 12. A cluster that starts from the copy at 50 records (10, 50), which the store
// shortens to (11, 50). A watch from 12 is reset, and one from 11 is not. After a crash, the
// original disks would have given (12, 50).
//
// A missing report can only cause a needless reset. docs/adr/0059-watches-and-older-disks.md gives
// the reasons for the design.
package outages
