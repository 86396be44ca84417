package serve

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/internal/complaint"
)

// locate adds the origin of the value to each validation error. It drops errors that involve a key
// in others, because that key does not hold the value that the user gave.
func locate(err error, places config.Places, others config.Errors) (located config.Errors) {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return nil
	}
	known := make(map[string]bool)
	for _, other := range others {
		var e *config.Error
		if errors.As(other, &e) {
			known[e.Key] = true
		}
	}
	for _, err := range joined.Unwrap() {
		if key, why, with := about(err); !known[key] && !slices.ContainsFunc(with, func(key string) bool { return known[key] }) {
			located = append(located, locateOne(err, places, key, why, with))
		}
	}
	return located
}

// locateOne attributes an error to the place that set its key or, if the key has its default, to
// the place of the first conflicting key that was set.
func locateOne(err error, places config.Places, key, why string, with []string) error {
	if place := places[key]; place != "" {
		return &config.Error{Where: place, Key: key, What: key + ": " + why}
	}
	for _, other := range with {
		if place := places[other]; place != "" {
			return &config.Error{Where: place, Key: other, What: other + ": conflicts with " + key + ": " + why}
		}
	}
	return err
}

// sortByLine puts the file's errors first, ordered by line.
func sortByLine(all config.Errors) {
	line := func(err error) int {
		var e *config.Error
		if errors.As(err, &e) {
			if n, err := strconv.Atoi(e.Where[strings.LastIndexByte(e.Where, ':')+1:]); err == nil {
				return n
			}
		}
		return math.MaxInt
	}
	slices.SortStableFunc(all, func(a, b error) int { return cmp.Compare(line(a), line(b)) })
}

// about returns the key, the reason and the conflicting keys of a validation error.
func about(err error) (key, why string, with []string) {
	var bad *complaint.Bad
	if errors.As(err, &bad) {
		return bad.Key, bad.Why, bad.With
	}
	return "", err.Error(), nil
}
