package script

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/kv/client"
)

// Statement is one command of a script.
type Statement struct {
	Line int
	Verb string

	args    [][]byte       // a key and its values, or the keys of rm; none for a range
	scan    client.Scan    // the range of scan, count or rm
	prefix  command.Prefix // of that range
	ttl     time.Duration
	showTTL bool
	delta   int64
}

// Size returns the number of bytes in the keys and values of s.
func (s Statement) Size() int {
	size := len(s.scan.From) + len(s.scan.To)
	for _, arg := range s.args {
		size += len(arg)
	}
	return size
}

// Commands returns how much s counts towards the limit of a transaction.
func (s Statement) Commands() int {
	if s.Verb == "rm" {
		return max(len(s.args), 1)
	}
	return 1
}

// Writes reports whether s changes a key.
func (s Statement) Writes() bool {
	return slices.Contains([]string{"put", "rm", "cas", "incr"}, s.Verb)
}

// Reads reports whether s reads a key. The removal of a range does.
func (s Statement) Reads() bool {
	return s.Verb != "put" && (s.Verb != "rm" || len(s.args) == 0)
}

// form describes the arguments of a command.
type form struct {
	usage       string
	least, most int
}

var verbs = map[string]form{
	"get":    {"KEY", 1, 1},
	"put":    {"KEY VALUE", 2, 2},
	"rm":     {"KEY...", 1, maxWords},
	"scan":   {"[FROM [TO [LIMIT]]]", 0, 3},
	"count":  {"[FROM [TO]]", 0, 2},
	"cas":    {"KEY OLD NEW", 3, 3},
	"incr":   {"KEY [DELTA]", 1, 2},
	"expect": {"KEY VALUE", 2, 2},
	"absent": {"KEY", 1, 1},
}

// Verbs returns the names of the commands.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

// EndsInKey reports whether the last of several words is a key.
func EndsInKey(words []string) bool {
	verb, n := Line{Words: words}.Verb(), len(words)-1
	if slices.Contains([]string{"--prefix", "--from", "--to", "--key", "--absent"}, words[n-1]) {
		return true
	}

	_, known := verbs[verb]
	return known && n == 1 || verb == "rm" || (verb == "scan" || verb == "count") && n == 2
}

func (s *Statement) parseArguments(p parser) error {
	switch s.Verb {
	case "get":
		showTTL := keyflags.ShowTTL(p.flags)
		err := s.parseKey(p)
		s.showTTL = *showTTL
		return err
	case "put":
		ttl := keyflags.TTL(p.flags)
		err := s.parseKey(p)
		s.ttl = *ttl
		return err
	case "cas":
		return s.parseSwap(p)
	case "incr":
		return s.parseIncrement(p)
	case "rm":
		return s.parseRemoval(p)
	case "scan":
		return s.parseScan(p)
	case "count":
		return s.parseRange(p)
	}
	return s.parseKey(p)
}

func (s *Statement) parseKey(p parser) (err error) {
	if err := p.parseFlags(); err != nil {
		return err
	}
	s.args, err = p.keyAndValues()
	return err
}

func (s *Statement) parseSwap(p parser) (err error) {
	ttl, absent := keyflags.TTL(p.flags), keyflags.Absent(p.flags)
	if err := p.parseFlags(); err != nil {
		return err
	}
	if *absent {
		p.form = form{"--absent KEY NEW", 2, 2}
	}

	s.ttl = *ttl
	s.args, err = p.keyAndValues()
	return err
}

func (s *Statement) parseIncrement(p parser) (err error) {
	if err := s.parseKey(p); err != nil {
		return err
	}
	s.delta, err = keyflags.ParseDelta(p.flags.Args()[1:])
	return err
}

func (s *Statement) parseRemoval(p parser) (err error) {
	r := keyflags.NewRemoval(p.flags)
	if err := p.parseFlags(); err != nil {
		return err
	}
	if err := r.Check(p.flags.Args()); err != nil {
		return err
	}

	if r.Ranged() {
		s.prefix = command.Prefix(*r.Prefix)
		s.scan.From, s.scan.To, err = r.Range()
		return err
	}
	s.args, err = command.ParseKeys(p.flags.Args()...)
	return err
}

func (s *Statement) parseRange(p parser) (err error) {
	prefix := keyflags.Prefix(p.flags)
	if err := p.parseFlags(); err != nil {
		return err
	}
	if err := p.checkCount(); err != nil {
		return err
	}

	bounds := p.flags.Args()[:min(p.flags.NArg(), 2)]
	s.prefix = command.Prefix(*prefix)
	s.scan.From, s.scan.To, err = keyflags.ParseRange(*prefix, bounds...)
	return err
}

func (s *Statement) parseScan(p parser) (err error) {
	keyflags.Scan(p.flags, &s.scan)
	showTTL := keyflags.ShowTTL(p.flags)
	if !p.line.Basic() {
		p.form = form{"[FROM [TO]] [--limit N]", 0, 2}
	}
	if err := s.parseRange(p); err != nil {
		return err
	}
	s.showTTL = *showTTL

	limit := strconv.Itoa(s.scan.Limit)
	if p.flags.NArg() == 3 {
		limit = p.flags.Arg(2)
	}
	if s.scan.Limit, err = strconv.Atoi(limit); err != nil || s.scan.Limit < 0 {
		return fmt.Errorf("the limit %q is not a number of keys", command.Abridged(limit))
	}
	return nil
}
