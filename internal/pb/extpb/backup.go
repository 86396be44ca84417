package extpb

import "time"

// BackupReport tells the scheduler about a successful backup.
type BackupReport struct {
	ID          string
	Time        time.Time // travels in milliseconds
	Partial     bool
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

// BackupWithdrawal returns the arguments of ReportBackup that take a report back. They have no
// time, so a scheduler that does not know withdrawals rejects them, and stores nothing.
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

// BackupDetails accompanies a BackupReport. The type of this name in scheduler/client describes the
// fields.
type BackupDetails struct {
	Destination string         `json:"destination"`
	Keyspace    string         `json:"keyspace,omitempty"`
	Present     []string       `json:"present,omitempty"`
	Restorable  [][2]time.Time `json:"restorable,omitempty"`
	Changes     *uint64        `json:"changes,omitempty"`
}

// BackupCheck is the result of a check of backups. The type of this name in scheduler/client
// describes the fields. Its request has no id of a backup, so an earlier scheduler rejects it.
type BackupCheck struct {
	Location string `json:"location"`
	Host     string `json:"host"`
	Fault    string `json:"fault,omitempty"`
	Forget   bool   `json:"forget,omitempty"`
}
