package backup

import (
	"io"
	"strings"

	"filippo.io/age"
)

// NewKey returns a new secret key for [RestoreOptions].Identities, and its public key for
// [CreateOptions].Recipients. They have the form that the program age uses.
func NewKey() (identity, recipient string, err error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}

// parseRecipients never repeats a key in an error, because it may be a secret one.
func parseRecipients(keys []string) (all []age.Recipient, err error) {
	for i, key := range keys {
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		switch {
		case strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-"):
			return nil, invalid("its public key, which begins with age1", "recipient %d is a secret key, which a backup job should not have", i+1)
		case err != nil:
			return nil, invalid("the public key that flotilla backup keygen prints", "recipient %d is not a public key of age, which begins with age1", i+1)
		}
		all = append(all, parsed...)
	}
	if len(all) > 0 { // some kinds of keys cannot be combined
		if _, err := age.Encrypt(io.Discard, all...); err != nil {
			return nil, invalid("keys of one kind", "%v", err)
		}
	}
	return all, nil
}

func parseIdentities(keys []string) (all []age.Identity, err error) {
	for i, key := range keys {
		parsed, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(strings.TrimSpace(key))))
		if err != nil {
			return nil, invalid("the file that flotilla backup keygen or age-keygen has written",
				"identity %d is not a secret key of age, which begins with AGE-SECRET-KEY-", i+1)
		}
		all = append(all, parsed...)
	}
	return all, nil
}
