// Package backups runs the commands backup and restore as real processes: under kill -9 at every
// file, against an S3 service that fails, with a client's certificate, and with the largest values.
// The stories of chains add garbage collection, damage to each file, and a restart of the scheduler.
//
// The tests of package backup cover damage and the format, and TestBackupUnderChaos in tests/cluster
// covers the faults of the cluster. `make campaign NAME=backup` runs the long forms.
// `make bench NAME=chains` measures chains, and `make bench NAME=standby` measures a standby that
// follows them.
package backups
