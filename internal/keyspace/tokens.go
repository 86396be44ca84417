package keyspace

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// A secret is secretPrefix, the token's serial number, an underscore and 32 random bytes in
// hexadecimal. The prefix lets scanners find a leaked secret, and the serial number says which
// token to revoke.
const (
	secretPrefix = "flotilla_"
	randomBytes  = 32

	// TokenSerialDigits is the length of a token's serial number.
	TokenSerialDigits = 16
)

// Token lets the holder of a secret call the gateways as a user. It is valid while it is in the
// catalog, so revoking it deletes it. Times are Unix seconds.
type Token struct {
	Serial   string `json:"serial"` // in the form of Caller.Serial
	User     string `json:"user"`
	Keyspace string `json:"keyspace,omitempty"` // of a request that names none
	Created  int64  `json:"created,omitempty"`
	Expires  int64  `json:"expires,omitempty"`  // 0 is never
	Replaced bool   `json:"replaced,omitempty"` // a rotation has set Expires

	// Hash is the secret's SHA-256 in hexadecimal. Only the copies of servers have it, and the backups
	// of a paired cluster.
	Hash string `json:"hash,omitempty"`

	// Site is the id of the cluster that has issued the token. Both are 0 unless the cluster has a Pair.
	Site   uint64 `json:"site,omitempty"`
	Number uint64 `json:"number,omitempty"`
}

// NewSecret returns a random secret, and the serial number and the hash of its token. read must be
// Read of crypto/rand, which this deterministic package cannot import.
func NewSecret(read func([]byte) (int, error)) (secret, serial, hash string) {
	random := make([]byte, TokenSerialDigits/2+randomBytes)
	if _, err := read(random); err != nil {
		panic(err) // crypto/rand never fails
	}
	random[0] |= 0x80 // a serial number has no leading zeros

	digits := hex.EncodeToString(random)
	serial = digits[:TokenSerialDigits]
	secret = secretPrefix + serial + "_" + digits[TokenSerialDigits:]
	return secret, serial, hashOf(secret)
}

// SerialOfSecret returns the serial number in a text that has the form of a secret.
func SerialOfSecret(secret string) (serial string, ok bool) {
	rest, prefixed := strings.CutPrefix(secret, secretPrefix)
	serial, random, _ := strings.Cut(rest, "_")
	if !prefixed || len(serial) != TokenSerialDigits || len(random) != 2*randomBytes {
		return "", false
	}
	return serial, true
}

// secretPattern also matches a secret that is cut off, or has changed its case.
var secretPattern = regexp.MustCompile(fmt.Sprintf(`(?i)(%s[0-9a-f]{%d}_)[0-9a-f]{16,}`, secretPrefix, TokenSerialDigits))

// ErrSecretAsName rejects a name without quoting it, because names are stored, logged and backed up.
var ErrSecretAsName = errcode.New(errcode.InvalidRequest, "the name of the user is the secret of a token: "+
	"give the name that flotilla access token list shows, or end the token with flotilla access token revoke")

// HasSecret reports whether a text contains the secret of a token.
func HasSecret(text string) bool { return secretPattern.MatchString(text) }

// HideSecrets leaves only the serial number of each secret in a text.
func HideSecrets(text string) string { return secretPattern.ReplaceAllString(text, "${1}...") }

// hashOf needs no salt and no slow function, because nobody chooses a secret.
func hashOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Matches reports whether a secret is the token's.
func (t *Token) Matches(secret string) bool {
	return subtle.ConstantTimeCompare([]byte(hashOf(secret)), []byte(t.Hash)) == 1
}

// ExpiredAt reports whether the token's time has ended.
func (t *Token) ExpiredAt(now time.Time) bool { return t.Expires != 0 && now.Unix() >= t.Expires }

func bySerial(a, b Token) int { return strings.Compare(a.Serial, b.Serial) }

// Token returns the token with a serial number, or nil.
func (a *Access) Token(serial string) *Token {
	if i, found := slices.BinarySearchFunc(a.Tokens, Token{Serial: serial}, bySerial); found {
		return &a.Tokens[i]
	}
	return nil
}

// AddToken adds a token whose serial number is new.
func (a *Access) AddToken(t Token) {
	if t.Site == 0 && a.Pair.Site != 0 {
		a.Pair.number(&t)
	}
	i, _ := slices.BinarySearchFunc(a.Tokens, t, bySerial)
	a.Tokens = slices.Insert(a.Tokens, i, t)
}

// DeleteTokens deletes the tokens that match, and returns their number.
func (a *Access) DeleteTokens(matches func(Token) bool) int {
	before := len(a.Tokens)
	a.Tokens = slices.DeleteFunc(a.Tokens, matches)
	return before - len(a.Tokens)
}

// AcceptsTokens reports whether tokens work. Without permissions, each would open all keys.
func (a *Access) AcceptsTokens() bool { return a.Enabled && a.TokensEnabled }

// ErrTokensNeedPermissions rejects a change of tokens while permissions are off.
var ErrTokensNeedPermissions = errcode.New(errcode.FailedPrecondition,
	"permissions are off, so a token would open all keys: run flotilla access enable first")

// CheckTokens says what an administrator must do before AcceptsTokens is true, or returns nil.
func (a *Access) CheckTokens() error {
	switch {
	case !a.Enabled:
		return ErrTokensNeedPermissions
	case !a.TokensEnabled:
		return errcode.New(errcode.FailedPrecondition,
			"tokens are off, so the gateways demand a certificate of every client: run flotilla access token enable first")
	}
	return nil
}

// revokesToken does not look at the expiry. The gateway enforces that, so that the clocks of the
// stores do not matter.
func (c *Catalog) revokesToken(who Caller) bool {
	return who.Token && (!c.Access.AcceptsTokens() || c.Access.Token(who.Serial) == nil || c.revoked(who.Serial))
}

func (c *Catalog) tokenRefusal(who Caller) error {
	if !c.Access.AcceptsTokens() {
		return Denied.Errorf("token %s is not accepted, because tokens or permissions are off: see flotilla access token list", who.Serial)
	}
	return Denied.Errorf("token %s is revoked: ask an administrator for a new one", who.Serial)
}
