package clusterconfig

import (
	"fmt"
	"strings"
	"unicode"
)

// MaxNameBytes holds the names of a namespace and a release in Kubernetes.
const MaxNameBytes = 128

// IsNameRune reports whether a character may appear in the name of a cluster.
func IsNameRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("._-/", r)
}

func parseName(text string) (string, error) {
	if text == `""` { // Text keeps the quotes of an empty string
		return "", nil
	}
	if len(text) > MaxNameBytes || strings.ContainsFunc(text, func(r rune) bool { return !IsNameRune(r) }) {
		return "", fmt.Errorf("not a name of up to %d letters, digits, dots, hyphens, underscores and slashes", MaxNameBytes)
	}
	return text, nil
}
