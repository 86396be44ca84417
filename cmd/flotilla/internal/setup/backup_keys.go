package setup

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"
)

var (
	followFlags   = regexp.MustCompile(`(?m)^BACKUP_FOLLOW_FLAGS=["'](.*)["'][ \t\r]*$`)
	recipientFlag = regexp.MustCompile(` *--recipient[ =]+[a-z0-9]+`)
)

// checkBackupKeys never repeats a key in its error, because it may be a secret one.
func checkBackupKeys(keys []string) error {
	for _, k := range keys {
		//lint:ignore SA1019 its successor rejects the X25519 keys that users have
		if _, err := age.ParseRecipients(strings.NewReader(k)); err != nil {
			return usage("--backup-key takes the public key that flotilla backup keygen prints, which begins with age1")
		}
	}
	return nil
}

// withBackupKeys returns a backup.env whose job encrypts for the keys of --backup-key, in place of
// any earlier ones.
func (ch *change) withBackupKeys(text []byte) ([]byte, error) {
	lines := followFlags.FindAllSubmatchIndex(text, -1)
	if len(lines) != 1 {
		return nil, notMet(`%s needs exactly one line of the form BACKUP_FOLLOW_FLAGS="..." for --backup-key`, backupFile)
	}

	start, end := lines[0][2], lines[0][3]
	flags := recipientFlag.ReplaceAll(text[start:end], nil)
	if bytes.Contains(flags, []byte("--recipient")) {
		return nil, notMet("the backup would keep its earlier keys: take --recipient and --recipients-file out of %s first", backupFile)
	}
	for _, k := range ch.backupKeys {
		flags = append(flags, " --recipient "+k...)
	}
	return slices.Concat(text[:start], flags, text[end:]), nil
}
