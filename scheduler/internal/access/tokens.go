package access

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

const (
	// maxUserTokens keeps a script that only ever adds tokens from filling the catalog.
	maxUserTokens = 100

	maxTokenSeconds = 100 * 365 * 24 * 60 * 60

	// expiredTokenStay is how long an expired token stays listed, to explain why a program fails.
	expiredTokenStay = 7 * 24 * time.Hour
)

var (
	validTokenSerial = regexp.MustCompile(fmt.Sprintf(`^[1-9a-f][0-9a-f]{%d}$`, keyspace.TokenSerialDigits-1))
	validTokenHash   = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// EnableTokens lets the gateways accept tokens.
func (s *Service) EnableTokens(ctx context.Context) (any, error) {
	return s.apply(ctx, turnTokens(true, "tokens are turned on"))
}

// DisableTokens makes the gateways demand certificates.
func (s *Service) DisableTokens(ctx context.Context) (any, error) {
	return s.apply(ctx, turnTokens(false, "tokens are turned off"))
}

// AddToken stores a token.
func (s *Service) AddToken(ctx context.Context, req accessadmin.AddTokenRequest) (any, error) {
	return s.apply(ctx, unlessRevoked(caller.From(ctx), addToken(req, s.Port.Env.Now(), s.Port.IsServer)))
}

// RevokeToken deletes a token.
func (s *Service) RevokeToken(ctx context.Context, req accessadmin.RevokeTokenRequest) (any, error) {
	return s.apply(ctx, revokeToken(req.Serial))
}

func turnTokens(on bool, text string) change {
	return func(c *keyspace.Catalog) ([]string, error) {
		switch {
		case on && !c.Access.Enabled:
			return nil, keyspace.ErrTokensNeedPermissions
		case c.Access.TokensEnabled == on:
			return nil, nil
		}
		c.Access.TokensEnabled = on
		return []string{text}, nil
	}
}

// findToken never quotes what it was given, which may be a secret.
func findToken(c *keyspace.Catalog, serial string) (*keyspace.Token, error) {
	if serial = strings.ToLower(serial); !validTokenSerial.MatchString(serial) {
		return nil, invalid("the serial number of a token has %d hexadecimal digits: see flotilla access token list", keyspace.TokenSerialDigits)
	}
	t := c.Access.Token(serial)
	if t == nil {
		return nil, notFound("token %s does not exist, or is revoked already: see flotilla access token list", serial)
	}
	return t, nil
}

func revokeToken(serial string) change {
	return func(c *keyspace.Catalog) ([]string, error) {
		found, err := findToken(c, serial)
		if err != nil {
			return nil, err
		}

		revoked := *found
		c.Access.DeleteTokens(func(t keyspace.Token) bool { return t == revoked })
		return []string{fmt.Sprintf("token %s of user %q is revoked", revoked.Serial, revoked.User)}, nil
	}
}

func addToken(req accessadmin.AddTokenRequest, now time.Time, isServer func(name string) bool) change {
	return func(c *keyspace.Catalog) (done []string, err error) {
		if err := cmp.Or(checkTokenRequest(req), c.Access.CheckTokens()); err != nil {
			return nil, err
		}
		if existing := c.Access.Token(req.Serial); existing != nil {
			if existing.Hash != req.Hash {
				return nil, notMet("token %s exists: try again, with a new secret", req.Serial)
			}
			return nil, nil // the request was repeated
		}

		t := keyspace.Token{Serial: req.Serial, Hash: req.Hash, User: req.User, Keyspace: req.Keyspace, Created: now.Unix()}
		if req.LifeSeconds != 0 {
			t.Expires = t.Created + req.LifeSeconds
		}
		if req.Replaces != "" {
			if done, err = replaceToken(c, &t, req.Replaces, req.GraceSeconds); err != nil {
				return nil, err
			}
		} else if t.Keyspace != "" && c.Named(t.Keyspace) == nil {
			return nil, notFound("keyspace %.80q: not found", t.Keyspace)
		}

		c.Access.DeleteTokens(func(old keyspace.Token) bool { return old.ExpiredAt(now.Add(-expiredTokenStay)) })
		if err := checkTokenUser(c, t.User, now, isServer); err != nil {
			return nil, err
		}
		c.Access.AddToken(t)
		return append(done, fmt.Sprintf("user %q gets token %s", t.User, t.Serial)), nil
	}
}

func checkTokenRequest(req accessadmin.AddTokenRequest) error {
	switch {
	case !validTokenSerial.MatchString(req.Serial) || !validTokenHash.MatchString(req.Hash):
		return invalid("a token needs a serial number of %d hexadecimal digits without a leading zero, and the SHA-256 of its secret, "+
			"both in lower case", keyspace.TokenSerialDigits)
	case min(req.LifeSeconds, req.GraceSeconds) < 0 || max(req.LifeSeconds, req.GraceSeconds) > maxTokenSeconds:
		return invalid("the life of a token and its grace period must be between 0 and 100 years")
	case req.Replaces != "" && (req.User != "" || req.Keyspace != ""):
		return invalid("a token takes its user and its keyspace from the one that it replaces: name neither")
	case req.Replaces == "" && req.GraceSeconds != 0:
		return invalid("a grace period needs a token to replace")
	}
	return nil
}

func checkTokenUser(c *keyspace.Catalog, user string, now time.Time, isServer func(name string) bool) error {
	if err := CheckUser(user); err != nil {
		return err
	}
	if isServer(user) { // such a name cannot be revoked as a user
		return notMet("%q is the name of servers, which need certificates: choose another user", user)
	}

	held := 0
	for _, t := range c.Access.Tokens {
		if t.User == user && !t.ExpiredAt(now) {
			held++
		}
	}
	if held >= maxUserTokens {
		return notMet("user %q has the limit of %d tokens: revoke some with flotilla access token revoke", user, maxUserTokens)
	}
	return nil
}

// replaceToken gives next the user, keyspace and length of life of an earlier token, and ends that.
func replaceToken(c *keyspace.Catalog, next *keyspace.Token, serial string, graceSeconds int64) (done []string, _ error) {
	old, err := findToken(c, serial)
	if err != nil {
		return nil, err
	}
	if old.Replaced {
		return nil, notMet("token %s was replaced already: rotate its successor, which flotilla access token list shows", old.Serial)
	}

	next.User, next.Keyspace = old.User, old.Keyspace
	if next.Expires == 0 && old.Expires != 0 {
		next.Expires = next.Created + old.Expires - old.Created
	}
	if graceSeconds == 0 {
		return revokeToken(serial)(c)
	}

	old.Replaced = true
	if end := next.Created + graceSeconds; old.Expires == 0 || end < old.Expires {
		old.Expires = end
	}
	end := time.Unix(old.Expires, 0).UTC().Format(time.RFC3339)
	return []string{fmt.Sprintf("token %s of user %q is replaced, and expires at %s", old.Serial, old.User, end)}, nil
}

// tokensOf describes the tokens without their hashes, sorted by user and age.
func tokensOf(c *keyspace.Catalog, seen []accessadmin.SeenCertificate, now time.Time) []accessadmin.Token {
	lastSeen := make(map[string]time.Time)
	for _, s := range seen {
		lastSeen[s.Serial] = s.Time
	}

	all := []accessadmin.Token{}
	for _, t := range c.Access.Tokens {
		shown := accessadmin.Token{
			Serial: t.Serial, User: t.User, Keyspace: t.Keyspace, State: "valid",
			Created: time.Unix(t.Created, 0).UTC(), LastSeen: lastSeen[t.Serial],
		}
		if t.Expires != 0 {
			shown.Expires = time.Unix(t.Expires, 0).UTC()
		}
		switch {
		case slices.Contains(c.Access.Revoked, t.Serial): // by its serial number, like a certificate
			shown.State = "revoked"
		case t.ExpiredAt(now):
			shown.State = "expired"
		case t.Replaced:
			shown.State = "replaced"
		}
		all = append(all, shown)
	}

	slices.SortStableFunc(all, func(a, b accessadmin.Token) int {
		return cmp.Or(cmp.Compare(a.User, b.User), a.Created.Compare(b.Created))
	})
	return all
}
