// Package uptime is a store's part in noticing that all disks went back to an older copy. It records
// on the disk until when the store has run, reports that to the scheduler after a restart, and tells
// watches whether their positions lie in an outage. scheduler/internal/outages has the protocol.
//
// The file may lag behind, be damaged or fail to be written. An outage then stays longer than it
// was, which can only cause a needless reset. So marks are written without a sync, and no error of
// the file ends the store.
package uptime
