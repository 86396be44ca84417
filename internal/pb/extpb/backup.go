package extpb

import "time"

// BackupReport tells the scheduler about a successful backup.
type BackupReport struct {
	ID          string    // at most 128 visible ASCII characters
	Time        time.Time // the moment that the data shows; it travels in milliseconds
	Partial     bool      // the backup has only the keys with a prefix
	Keys, Bytes uint64
}

// Fields returns the arguments of ReportBackup.
func (r BackupReport) Fields() (f GetClusterConfigRequestFields) {
	f.AddBackupID(r.ID)
	f.AddBackupTime(uint64(r.Time.UnixMilli()))
	f.AddBackupPartial(r.Partial)
	f.AddBackupKeys(r.Keys)
	f.AddBackupBytes(r.Bytes)
	return f
}

// BackupWithdrawal returns the arguments of ReportBackup that take a report back.
func BackupWithdrawal(id string, partial bool) GetClusterConfigRequestFields {
	f := BackupReport{ID: id, Time: time.UnixMilli(0), Partial: partial}.Fields()
	f.AddBackupWithdrawn(true)
	return f
}

// BackupReport returns the report in a request. It does not validate it.
func (f *GetClusterConfigRequestFields) BackupReport() BackupReport {
	return BackupReport{
		ID:      f.BackupID(),
		Time:    time.UnixMilli(int64(f.BackupTime())).UTC(),
		Partial: f.BackupPartial(),
		Keys:    f.BackupKeys(),
		Bytes:   f.BackupBytes(),
	}
}

// BackupDetails accompanies a BackupReport, and lets the scheduler list a backup beside the earlier
// ones.
type BackupDetails struct {
	// Destination is equal for all backups at one URL. It has 1 to 128 visible ASCII characters.
	Destination string `json:"destination"`

	// Keyspace is set if the backup has only keys of that keyspace.
	Keyspace string `json:"keyspace,omitempty"`

	// Present has the ids of the backups at that URL, and the scheduler forgets its other ones. It is
	// empty if they are unknown.
	Present []string `json:"present,omitempty"`

	// Restorable has the first and the last time of each period that can be restored, in order.
	Restorable [][2]time.Time `json:"restorable,omitempty"`

	// Changes counts the changes in all layers of a chain. It is nil if they are unknown.
	Changes *uint64 `json:"changes,omitempty"`
}

// BackupCheck is the result of a check of the backups at one URL. Every user of the cluster can
// read it.
type BackupCheck struct {
	Location string `json:"location"`         // the URL without secrets; empty if it could not be opened
	Host     string `json:"host"`             // the host on which the check has run
	Fault    string `json:"fault,omitempty"`  // empty if the check has passed
	Forget   bool   `json:"forget,omitempty"` // the backups are no longer checked, so the scheduler deletes their result
}
