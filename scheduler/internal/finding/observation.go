package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// identity tells findings apart. One that changes it begins again.
type identity struct {
	kind    *Kind
	subject admin.Subject
	detail  string // needed only if a subject can have several findings of a kind, or one after another
}

// compare orders findings by kind, and then by subject. Ids are ordered as numbers.
func (a identity) compare(b identity) int {
	if a.kind != b.kind {
		return slices.Index(Kinds, a.kind) - slices.Index(Kinds, b.kind)
	}
	return cmp.Or(cmp.Compare(a.subject.Kind, b.subject.Kind), cmp.Compare(len(a.subject.ID), len(b.subject.ID)),
		cmp.Compare(a.subject.ID, b.subject.ID), cmp.Compare(a.detail, b.detail))
}

// An observation is what a rule sees in one state.
type observation struct {
	identity
	text, command string
	after         time.Duration // replaces that of the kind, unless it is 0
	link          Link          // of linkBroken
	host          string        // whose loss would explain the observation
}

// observer applies the rules to one state.
type observer struct {
	*State
	fewest map[uint64]int       // as in Tracker
	moves  map[string]move      // as in Tracker
	disks  map[uint64]diskTrend // as in Tracker
	seen   []observation

	tokensLastOn time.Time // as in Tracker
}

func observe(s *State, t *Tracker) []observation {
	o := &observer{State: s, fewest: t.fewest, moves: t.moves, disks: t.disks, tokensLastOn: t.tokensLastOn}
	o.regions()
	o.stores()
	o.drains()
	o.members()
	o.gateways()
	o.lostHosts()
	o.singleReplicas()
	o.links()
	o.certificates()
	o.rights()
	o.clocks()
	o.timestamps()
	o.hotRegions()
	o.settings()
	o.differingConfigs()
	o.outdatedEndpoints()
	o.temporarySettings()
	o.garbage()
	o.chains()
	o.backups()
	o.backupChecks()
	o.catalog()
	o.keyspaces()
	o.etcdKeyspaces()
	o.reachedLimits()
	o.users()
	o.role()
	return o.seen
}

// add records an observation. The result is valid until the next call.
func (o *observer) add(k *Kind, subject admin.Subject, command, format string, args ...any) *observation {
	o.seen = append(o.seen, observation{identity: identity{kind: k, subject: subject}, text: sentence(fmt.Sprintf(format, args...)), command: command})
	return &o.seen[len(o.seen)-1]
}

// maxTextRunes limits a sentence, because parts of it come from errors and from users.
const maxTextRunes = 500

// sentence returns a text as one printable line, with a capital letter and a full stop.
func sentence(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
	if utf8.RuneCountInString(text) > maxTextRunes {
		text = string([]rune(text)[:maxTextRunes]) + "..."
	}
	if first, _, _ := strings.Cut(text, " "); !strings.Contains(first, ".") { // the key of a setting keeps its case
		r, size := utf8.DecodeRuneInString(text)
		text = string(unicode.ToUpper(r)) + text[size:]
	}
	return strings.TrimSuffix(text, ".") + "."
}

var theCluster = admin.Subject{Kind: admin.SubjectCluster}

func theStore(id uint64) admin.Subject {
	return admin.Subject{Kind: admin.SubjectStore, ID: strconv.FormatUint(id, 10)}
}

func theRegion(id uint64) admin.Subject {
	return admin.Subject{Kind: admin.SubjectRegion, ID: strconv.FormatUint(id, 10)}
}

func theScheduler(name string) admin.Subject {
	return admin.Subject{Kind: admin.SubjectScheduler, ID: name}
}

// count returns a number with the words for one or for several.
func count[N int | uint64](n N, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, several)
}

// enumerate returns names as in "a, b and c", and counts those after the third. REQUIRES: there is a name.
func enumerate(names []string) string {
	const named = 3
	if len(names) > named+1 {
		names = append(names[:named:named], fmt.Sprint(len(names)-named, " more"))
	}

	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// span returns a duration in its largest unit that gives at least 2.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes", d/time.Minute)
	}
	return count(int(d.Round(time.Second)/time.Second), "second", "seconds")
}
