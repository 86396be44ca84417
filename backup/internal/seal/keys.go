package seal

import (
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/problem"
)

// ParseRecipients never repeats a key in an error, because it may be a secret one.
func ParseRecipients(keys []string) (all []age.Recipient, err error) {
	for i, key := range keys {
		//lint:ignore SA1019 its successor rejects the X25519 keys that users have
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		switch {
		case strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-"):
			return nil, problem.Invalid("its public key, which begins with age1", "recipient %d is a secret key, which a backup job should not have", i+1)
		case err != nil:
			return nil, problem.Invalid("the public key that flotilla backup keygen prints", "recipient %d is not a public key of age, which begins with age1", i+1)
		}
		all = append(all, parsed...)
	}
	if len(all) > 0 { // some kinds of keys cannot be combined
		if _, err := age.Encrypt(io.Discard, all...); err != nil {
			return nil, problem.Invalid("keys of one kind; flotilla backup keygen makes post-quantum keys, and classic ones with --x25519", "%v", err)
		}
	}
	return all, nil
}

// ParseIdentities is like ParseRecipients for secret keys.
func ParseIdentities(keys []string) (all []age.Identity, err error) {
	for i, key := range keys {
		parsed, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(strings.TrimSpace(key))))
		if err != nil {
			return nil, problem.Invalid("the file that flotilla backup keygen or age-keygen has written",
				"identity %d is not a secret key of age, which begins with AGE-SECRET-KEY-", i+1)
		}
		all = append(all, parsed...)
	}
	return all, nil
}

// HashOfRecipients identifies a set of public keys without showing them.
func HashOfRecipients(keys []string) string {
	return Hash([]byte(strings.Join(slices.Compact(slices.Sorted(strings.FieldsSeq(strings.Join(keys, "\n")))), "\n")))
}
