package complaint

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// Bad describes an invalid setting.
type Bad struct {
	Of       string // the owner of the configuration
	Key, Why string
	With     []string // keys that it contradicts
}

func (e *Bad) Error() string { return e.Of + " config: " + e.Key + ": " + e.Why }

// Code returns "invalid_config".
func (e *Bad) Code() string { return errcode.InvalidConfig }

// List collects invalid settings.
type List struct {
	Of  string // the owner of the configuration
	all []error
}

// Add complains about a key.
func (l *List) Add(key, format string, args ...any) { l.Clash(true, key, nil, format, args...) }

// When complains about a key if its value is wrong.
func (l *List) When(wrong bool, key, format string, args ...any) {
	l.Clash(wrong, key, nil, format, args...)
}

// Clash complains about a key if its value contradicts those of others.
func (l *List) Clash(wrong bool, key string, with []string, format string, args ...any) {
	if wrong {
		l.all = append(l.all, &Bad{l.Of, key, fmt.Sprintf(format, args...), with})
	}
}

// Len returns the number of complaints.
func (l *List) Len() int { return len(l.all) }

// Err returns an error that joins a Bad for each complaint, nil if there is none.
func (l *List) Err() error { return errors.Join(l.all...) }

// In returns the complaints that an error of List.Err joins.
func In(err error) (all []*Bad) {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return nil
	}
	for _, err := range joined.Unwrap() {
		var bad *Bad
		if errors.As(err, &bad) {
			all = append(all, bad)
		}
	}
	return all
}
