package backup

import (
	"filippo.io/age"
)

// NewKey returns a new secret key for [RestoreOptions].Identities, and its public key for
// [CreateOptions].Recipients. They have the form that the program age uses.
func NewKey() (identity, recipient string, err error) {
	//lint:ignore SA1019 a backup cannot combine a post-quantum key with the keys that users have
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}
