package backup

import (
	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/seal"
)

// NewKey returns a new secret key for [RestoreOptions].Identities, and its public key for
// [CreateOptions].Recipients. They are post-quantum keys in the form that the program age uses, and
// the public key has about 2,000 characters.
func NewKey() (identity, recipient string, err error) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}

// NewX25519Key is like [NewKey] for a backup that has other X25519 recipients, which age does not
// combine with post-quantum ones.
func NewX25519Key() (identity, recipient string, err error) {
	//lint:ignore SA1019 a backup cannot combine a post-quantum key with the keys that users have
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}

// CheckRecipients returns an error unless one backup can be encrypted for all of these public keys.
// The error never repeats a key.
func CheckRecipients(recipients []string) error {
	_, err := seal.ParseRecipients(recipients)
	return err
}
