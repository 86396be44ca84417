package plan

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// A Basis is what a plan was computed from, without the regions. It has a table of facts for each
// of the parts, such as "store 4": "up".
type Basis [len(parts)]map[string]string

var parts = [...]string{"the staged changes", "the stores", "the labels", "the settings"}

const (
	changesPart = iota
	storesPart
	labelsPart
	settingsPart
)

// partDigits is the length of one part's hash in a fingerprint. The parts have hashes of their own,
// so that a leader which has not seen a fingerprint can still tell which part differs.
const partDigits = 5

// BasisOf returns the basis of the staged changes.
func BasisOf(in Input, r *Record) Basis {
	b := newBasis()
	b[changesPart]["the number of the plan"] = fmt.Sprint(r.nextNumber()) // a fingerprint is valid once
	for _, c := range r.Staged {
		b[changesPart][fmt.Sprintf("%q", c)] = "staged"
	}
	for _, s := range in.View.Stores {
		if !s.Removed() {
			b.addStore(in.View, s)
		}
	}
	config := in.Settings.Config
	for key, value := range config.Keys() {
		b[settingsPart][key] = text(value)
	}
	var others map[string]json.RawMessage
	_ = json.Unmarshal([]byte(text(in.Settings.Changes)), &others) // it is an object
	delete(others, "values")
	for _, key := range slices.Sorted(maps.Keys(others)) {
		b[settingsPart]["the setting of "+strings.ReplaceAll(key, "_", " ")] = string(others[key])
	}
	return b
}

// RunningBasisOf returns the part of a basis on which the moves of the committed plan depend.
func RunningBasisOf(in Input, r *Record) Basis {
	b, drained := newBasis(), drains(r.Committed.Changes)
	for _, s := range in.View.Stores {
		_, planned := drained[s.Meta.Id]
		if !s.Removed() && !s.Staged() && !(planned && s.Leaving()) {
			b.addStore(in.View, s)
		}
	}
	b[settingsPart][ReplicasKey] = fmt.Sprint(in.View.Replicas)
	b[settingsPart]["replication.location-labels"] = text(in.Settings.Replication.LocationLabels)
	b[settingsPart]["replication.isolation-level"] = text(in.Settings.Replication.IsolationLevel)
	b[settingsPart]["replication.leader-zones"] = text(in.Settings.Replication.LeaderZones)
	return b
}

func newBasis() (b Basis) {
	for i := range b {
		b[i] = make(map[string]string)
	}
	return b
}

func (b Basis) addStore(v *cluster.View, s *cluster.Store) {
	state := "up"
	if s.Health(v.Now) != cluster.Up {
		state = "disconnected"
	} else if s.Stats == nil {
		state = "starting"
	}
	switch {
	case s.Leaving():
		state += " and leaving"
	case s.Staged():
		state += " and staged"
	}
	b[storesPart][fmt.Sprintf("store %d", s.Meta.Id)] = state
	for _, l := range s.Meta.Labels {
		b[labelsPart][fmt.Sprintf("the label %s of store %d", strings.ToLower(l.Key), s.Meta.Id)] = l.Value
	}
}

func text(v any) string {
	data, _ := json.Marshal(v) // settings and tables of strings are always valid
	return string(data)
}

// Fingerprint returns a hash of the basis.
func (b Basis) Fingerprint() (fingerprint string) {
	for _, facts := range b {
		sum := sha256.Sum256([]byte(text(facts))) // JSON sorts the keys
		fingerprint += hex.EncodeToString(sum[:])[:partDigits]
	}
	return fingerprint
}

// Since describes how the basis differs from an earlier one, or returns "" if it does not.
func (b Basis) Since(old Basis) string {
	var texts []string
	for i := range b {
		all := maps.Clone(b[i])
		maps.Copy(all, old[i])
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if was, is := old[i][name], b[i][name]; was != is {
				texts = append(texts, fmt.Sprintf("%s was %.200s and is now %.200s", name, cmp.Or(was, "absent"), cmp.Or(is, "absent")))
			}
		}
	}
	return strings.Join(shorten(texts), "; ")
}

// CheckFingerprint returns an error if a text cannot be a fingerprint.
func CheckFingerprint(fingerprint string) error {
	if _, err := hex.DecodeString(fingerprint); err != nil || len(fingerprint) != partDigits*len(parts) {
		return malformed("%.40q is not a fingerprint: flotilla plan show prints one, of %d hexadecimal digits", fingerprint, partDigits*len(parts))
	}
	return nil
}

// Match returns an error that says what differs, unless the basis has the fingerprint. shown are
// the bases of recent previews. REQUIRES: CheckFingerprint.
func (b Basis) Match(fingerprint string, shown []Basis) error {
	const advice = "read the plan again with flotilla plan show"
	own := b.Fingerprint()
	if own == fingerprint {
		return nil
	}
	for _, old := range shown {
		if old.Fingerprint() == fingerprint {
			return Reject("the plan is stale: %s; %s", b.Since(old), advice)
		}
	}
	var differ []string
	for i, part := range parts {
		if own[i*partDigits:][:partDigits] != fingerprint[i*partDigits:][:partDigits] {
			differ = append(differ, part)
		}
	}
	return Reject("the plan is stale, or its fingerprint is mistyped: %s differ; %s", strings.Join(differ, " and "), advice)
}
