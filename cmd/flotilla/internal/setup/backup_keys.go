package setup

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/flotillakv/flotilla/backup"
)

var (
	followFlags    = regexp.MustCompile(`(?m)^BACKUP_FOLLOW_FLAGS=["'](.*)["'][ \t\r]*$`)
	encryptionFlag = regexp.MustCompile(` *--(recipient[ =]+[a-z0-9]+|unencrypted(=\w+)?)`)
)

// checkBackupKeys never repeats a key in its error, because it may be a secret one.
func checkBackupKeys(keys []string) error {
	for _, k := range keys {
		if backup.CheckRecipients([]string{k}) != nil {
			return usage("--backup-key takes the public key that flotilla backup keygen prints, which begins with age1")
		}
	}
	return backup.CheckRecipients(keys)
}

// checkEncryption rejects a run after which the cluster would follow encrypted backups, and write the
// same keys to plain ones. Runs that change neither the backup's URL nor the follower's keys pass.
func (ch *change) checkEncryption() error {
	switch {
	case ch.unencrypted && len(ch.backupKeys) > 0:
		return usage("--unencrypted and --backup-key exclude each other")
	case ch.setsEncryption() || backupJob.hostAmong(ch.hosts) == "":
		return nil
	}

	var plain bool
	if ch.backup.url != "" {
		plain = ch.standbyKeys != nil || bytes.Contains(ch.flagsOf(ch.standby, standbyFlags), []byte("--identity"))
	} else if ch.standbyKeys != nil {
		flags := ch.flagsOf(ch.backup, followFlags)
		plain = !bytes.Contains(flags, []byte("--recipient")) && !bytes.Contains(flags, []byte("--unencrypted"))
	}
	if plain {
		return usage("the source's backups are encrypted, and this cluster's would not be: " +
			"add --backup-key with a public key, or --unencrypted")
	}
	return nil
}

// flagsOf returns the flags in a job's present settings, given the pattern of their line.
func (ch *change) flagsOf(p placement, line *regexp.Regexp) []byte {
	if found := line.FindSubmatch(ch.settingsOf(p)); found != nil {
		return found[1]
	}
	return nil
}

// setsEncryption reports whether the run says how the backups are encrypted.
func (ch *change) setsEncryption() bool { return len(ch.backupKeys) > 0 || ch.unencrypted }

// withBackupKeys returns a backup.env whose job encrypts for the keys of --backup-key, in place of
// any earlier ones. With --unencrypted, the job has that flag instead.
func (ch *change) withBackupKeys(text []byte) ([]byte, error) {
	lines := followFlags.FindAllSubmatchIndex(text, -1)
	if len(lines) != 1 {
		return nil, notMet(`%s needs exactly one line of the form BACKUP_FOLLOW_FLAGS="..." for --backup-key or --unencrypted`, backupFile)
	}

	start, end := lines[0][2], lines[0][3]
	flags := encryptionFlag.ReplaceAll(text[start:end], nil)
	if bytes.Contains(flags, []byte("--recipient")) {
		return nil, notMet("the backup would keep its earlier keys: take --recipient and --recipients-file out of %s first", backupFile)
	}
	for _, k := range ch.backupKeys {
		flags = append(flags, " --recipient "+k...)
	}
	if ch.unencrypted {
		flags = append(flags, " --unencrypted"...)
	}
	return slices.Concat(text[:start], flags, text[end:]), nil
}
