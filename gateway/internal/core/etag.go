package core

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// etagOf returns the ETag of a value. Programs keep ETags, so the function must never change.
func etagOf(value []byte) string {
	sum := sha256.Sum256(value)
	return hex.EncodeToString(sum[:16])
}

// matches reports whether a value, which is nil for a missing key, has one of the ETags. They may
// still have the quotes of an HTTP header.
func matches(value []byte, etags ...string) bool {
	if value == nil || len(etags) == 0 {
		return false
	}
	etag := etagOf(value)
	return slices.ContainsFunc(etags, func(e string) bool { return e == "*" || strings.Trim(e, `"`) == etag })
}

func checkETags(etags ...string) error {
	switch {
	case len(etags) > MaxETags:
		return TooLarge("%d ETags exceed the limit of %d", len(etags), MaxETags)
	case slices.Contains(etags, ""):
		return Invalid("an ETag is empty: give the one that a get has returned")
	}
	return nil
}

// precondition is the condition of a put or a delete.
type precondition struct{ ifMatch, ifNoneMatch []string }

func (p precondition) empty() bool { return len(p.ifMatch)+len(p.ifNoneMatch) == 0 }

func (p precondition) check(value []byte) error {
	switch {
	case len(p.ifMatch) > 0 && value == nil:
		return conditionFailed("the key does not exist")
	case len(p.ifMatch) > 0 && !matches(value, p.ifMatch...):
		return conditionFailed("the key has another ETag; read it again")
	case matches(value, p.ifNoneMatch...):
		return conditionFailed("the key exists, with an ETag that the request excludes")
	}
	return nil
}
